/* No text of a template, and so no value, can add an instance to the mark of a unit file. */
#include "timer_rules.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    _cleanup_(unit_file_deinit) struct unit_file f = unit_file_parse(bytes_make(data, size));
    _cleanup_strbuf_ struct strbuf text = {0};

    decree_assert(!timer_has_new_schedule(&f, &f));
    free(timer_early_setting(&f, &(struct timer_facts){true, size, size, size}));
    unit_file_deinit(&f);
    strbuf_append(&text, data, size);
    unit_file_append_mark(&text, &(struct str_list){0});
    f = unit_file_parse(strbuf_bytes(&text));
    decree_assert(f.is_owned && f.instances.n == 0 && f.body.len <= size);
    return 0;
}
