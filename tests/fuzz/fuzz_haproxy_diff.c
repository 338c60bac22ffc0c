/* Two configurations of HAProxy, with a byte 1 between them. No step may hide a second command. */
#include "haproxy_diff.h"
#include "haproxy_entries.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes rest = bytes_make(data, size), key, value;
    struct haproxy_config before = haproxy_config_parse(bytes_cut(&rest, 1));
    struct haproxy_config after = haproxy_config_parse(rest);
    struct haproxy_diff d = {0};

    (void)haproxy_diff_add(&d, &before, &after);
    for (size_t i = 0; i < d.n; i++) {
        decree_assert(strpbrk(d.steps[i].server->name, " ;<\\\r\n") == NULL);
        decree_assert(strpbrk(d.steps[i].server->options, ";<\\\r\n") == NULL);
    }
    while (haproxy_next_entry(&rest, size % 2 == 0, &key, &value)) {
        decree_assert(key.len > 0 && memchr(key.data, '\n', key.len) == NULL);
    }
    free(d.steps);
    haproxy_config_deinit(&before);
    haproxy_config_deinit(&after);
    return 0;
}
