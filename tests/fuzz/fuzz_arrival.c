/* Takes any bytes as the record of a host. A host of the site always gets a verdict, and never
 * arrives without the site. */
#include "fuzz.h"

#include "arrivals.h"

static bool same_record(void *text, const char *name _unused_, struct strbuf *ret)
{
    strbuf_append_bytes(ret, *(struct bytes *)text);
    return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes text = bytes_make(data, size);
    _cleanup_(written_change_deinit) struct written_change c = {.revision = 5};
    _cleanup_(arrivals_deinit) struct arrivals a = {
        .change = &c, .read_before = same_record, .data = &text};
    const struct arrival_host *h;

    tree_add(
        &c.changed, (struct tree_entry){.key = BYTES_LITERAL("/_group/g/web/a"), .revision = 5});
    tree_add(&c.unchanged, (struct tree_entry){.key = BYTES_LITERAL("/web/b"), .revision = 3});
    arrivals_expect(&a, &(struct site_host){.name = "a", .revision = 5});
    arrivals_begin_read(&a);
    arrivals_set_record(&a, "a", text);
    arrivals_set_record(&a, "a", text); /* now from its summary, if it has any */
    arrivals_set_alive(&a, "a", true);
    arrivals_end_read(&a);
    decree_assert(arrivals_judge(&a, 1, true) != OUTCOME_OPEN);
    h = a.hosts[0];
    decree_assert(h->verdict.is_concerned);
    decree_assert(h->verdict.state != ARRIVAL_ARRIVED || h->record->head.site_revision >= 5);
    if (h->record != NULL) {
        free(json_take_text(host_record_json(h->record)));
    }
    return 0;
}
