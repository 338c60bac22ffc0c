/* A single txn reads all lists, so they belong to one moment. */
#include "stored_timeline.h"

#include "json_scan.h"
#include "plan_keys.h"
#include "version_keys.h"

enum { LOG, UNWRITTEN, RESTARTS, OUTCOMES, OPEN_PLAN };
/* jansson needs a millisecond for 6,000 values, and a record has four for each secret. */
enum { RECORD_VALUES_MAX = 50 * 1000 };

static struct txn_op range(struct bytes key, struct bytes end, int64_t n_max)
{
    return (struct txn_op){.kind = OP_RANGE,
        .range = {.key = key,
            .range_end = end,
            .limit = n_max,
            .sort_order = SORT_DESCEND,
            .sort_target = SORT_CREATE,
            .serializable = true}};
}

struct txn_request stored_timeline_request(
    struct txn_op ranges[STORED_TIMELINE_RANGES], int64_t n_max)
{
    ranges[LOG] = range(BYTES_LITERAL(VERSIONS_LOG), BYTES_LITERAL(SITE_VERSIONS "log0"), n_max);
    ranges[UNWRITTEN] =
        range(BYTES_LITERAL(VERSIONS_UNWRITTEN), BYTES_LITERAL(SITE_VERSIONS "unwritten0"), n_max);
    ranges[RESTARTS] =
        range(BYTES_LITERAL(VERSIONS_RESTARTS), BYTES_LITERAL(SITE_VERSIONS "restarts0"), n_max);
    ranges[OUTCOMES] =
        range(BYTES_LITERAL(VERSIONS_OUTCOMES), BYTES_LITERAL(SITE_VERSIONS "outcomes0"), n_max);
    ranges[OPEN_PLAN] = range(BYTES_LITERAL(PLAN_OPEN), (struct bytes){0}, 1);
    return (struct txn_request){.success = ranges, .n_success = STORED_TIMELINE_RANGES};
}

static struct timeline_key key_of(const struct kv *kv, bool is_json)
{
    const bool is_small = !is_json || json_check(kv->value, RECORD_VALUES_MAX, NULL) >= 0;

    return (struct timeline_key){
        kv->key, is_small ? kv->value : BYTES_LITERAL(""), kv->create_revision, kv->mod_revision};
}

void stored_timeline_read(const struct txn_reply *reply, struct site_timeline *ret)
{
    const struct range_reply *plan = &reply->ops[OPEN_PLAN].range;

    for (size_t part = LOG; part <= OUTCOMES; part++) {
        const struct range_reply *all = &reply->ops[part].range;

        for (const struct kv *kv = all->kvs; kv < all->kvs + all->n_kvs; kv++) {
            if (part == OUTCOMES) {
                site_timeline_add_outcome(ret, key_of(kv, false));
            } else {
                site_timeline_add_record(ret, key_of(kv, true));
            }
        }
    }
    site_timeline_finish(ret, plan->n_kvs > 0 ? key_of(plan->kvs, true) : (struct timeline_key){0});
}
