/* Takes any bytes as the record of a host. A host of the site always gets a verdict, under its own
 * name, and never arrives without the site. */
#include "fuzz.h"

#include "arrival_rules.h"
#include "host_watch.h"

static const json_t *same_record(void *record, const char *name _unused_)
{
    return record;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    json_auto_t *kv = json_pack("{s:o}", "value", v3_from_bytes(bytes_make(data, size)));
    json_auto_t *record = host_parse(kv), *names = json_pack("[s]", "a"), *cache = json_object();
    _cleanup_arrival_ struct arrival a = {.revision = 5, .site_hosts = names, .is_wanted = true};
    json_auto_t *row = NULL;

    arrival_add_changed(&a, BYTES_LITERAL("/_group/g/web/a"), 5);
    arrival_add_unchanged(&a, BYTES_LITERAL("/web/b"), 3);
    row = arrival_judge(&a, &(struct arrival_host){"a", record, true, same_record, record}, cache);
    decree_assert(strcmp(v3_text(row, "host"), "a") == 0);
    decree_assert(arrival_state_of(row) != ARRIVAL_ARRIVED || v3_int(record, "site_revision") >= 5);
    return 0;
}
