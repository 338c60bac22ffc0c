/* Any answer of a Consul gives an error, or entries that no other query can have. */
#include "catalog_keys.h"
#include "consul_impl.h"
#include "log.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check(enum query_kind kind, const char *prefix, json_t *answer)
{
    _cleanup_(mirror_entries_clear) struct mirror_entries entries = {0};
    _cleanup_free_ char *copy = xstrdup(prefix);
    int rc = consul_decode(&(struct query){.kind = kind, .prefix = copy}, answer, &entries);

    decree_assert(rc < 0 ? entries.n == 0 : answer != NULL);
    for (size_t i = 0; i < entries.n; i++) {
        struct bytes key = mirror_key(entries.at[i]);

        decree_assert(bytes_starts_with(key, bytes_str(prefix)) ||
            (kind == QUERY_NODES && bytes_starts_with(key, bytes_str(CATALOG_ALIVE))));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    json_auto_t *answer = consul_parse(bytes_make(data, size));

    log_set_level(LOG_LEVEL_ERROR);
    check(QUERY_KEYS, "/a", answer);
    check(QUERY_NODES, CATALOG_NODES, answer);
    check(QUERY_NAMES, CATALOG_SERVICES, answer);
    check(QUERY_INSTANCES, CATALOG_SERVICES "web/", answer);
    return 0;
}
