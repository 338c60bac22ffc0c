/* The member reads the private records, which each release writes. Only the newest records matter:
 * the live version, an apply that may still run, and the last apply that has ended. */
#include "site_metrics.h"

#include "json_scan.h"
#include "plan_keys.h"
#include "site_timeline.h"
#include "version_keys.h"

enum { LOG, UNWRITTEN, RESTARTS, OPEN_PLAN };
/* jansson needs a millisecond for 6,000 values, and a record has four for each secret. */
enum { RECORD_VALUES_MAX = 50 * 1000 };

static struct txn_op newest(struct bytes prefix, struct bytes end, int64_t limit)
{
    return (struct txn_op){.kind = OP_RANGE,
        .range = {.key = prefix,
            .range_end = end,
            .limit = limit,
            .sort_order = SORT_DESCEND,
            .sort_target = SORT_CREATE,
            .serializable = true}};
}

struct txn_request site_metrics_request(struct txn_op ranges[SITE_METRICS_RANGES])
{
    ranges[LOG] = newest(BYTES_LITERAL(VERSIONS_LOG), BYTES_LITERAL(SITE_VERSIONS "log0"), 1);
    ranges[UNWRITTEN] =
        newest(BYTES_LITERAL(VERSIONS_UNWRITTEN), BYTES_LITERAL(SITE_VERSIONS "unwritten0"), 2);
    ranges[RESTARTS] =
        newest(BYTES_LITERAL(VERSIONS_RESTARTS), BYTES_LITERAL(SITE_VERSIONS "restarts0"), 2);
    ranges[OPEN_PLAN] = (struct txn_op){
        .kind = OP_RANGE, .range = {.key = BYTES_LITERAL(PLAN_OPEN), .serializable = true}};
    return (struct txn_request){.success = ranges, .n_success = SITE_METRICS_RANGES};
}

static struct bytes value_if_small(const struct kv *kv)
{
    return json_check(kv->value, RECORD_VALUES_MAX, NULL) >= 0 ? kv->value : BYTES_LITERAL("");
}

static void write_gauge(struct strbuf *out, const char *name, const char *help, int64_t value)
{
    strbuf_printf(
        out, "# HELP %s %s\n# TYPE %s gauge\n%s %" PRId64 "\n", name, help, name, name, value);
}

void site_metrics_write(const struct txn_reply *reply, struct strbuf *out)
{
    _cleanup_(site_timeline_deinit) struct site_timeline t = {0};
    const struct range_reply *plan = &reply->ops[OPEN_PLAN].range;

    for (size_t part = LOG; part <= RESTARTS; part++) {
        const struct range_reply *range = &reply->ops[part].range;

        for (const struct kv *kv = range->kvs; kv < range->kvs + range->n_kvs; kv++) {
            site_timeline_add_record(&t,
                (struct timeline_key){
                    kv->key, value_if_small(kv), kv->create_revision, kv->mod_revision});
        }
    }
    site_timeline_finish(&t, plan->n_kvs > 0 ? value_if_small(plan->kvs) : BYTES_LITERAL(""));
    write_gauge(out, "decree_site_version", "The live version of the site, or 0.",
        t.live != NULL ? t.live->record.number : 0);
    write_gauge(out, "decree_site_version_timestamp_seconds",
        "When the apply of the live version began, or 0.",
        t.live != NULL ? t.live->record.time_ms / 1000 : 0);
    write_gauge(out, "decree_site_apply_failed",
        "1 if the last apply, rollback or restart has failed or was interrupted.",
        t.failed != NULL);
}
