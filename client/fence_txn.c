/* The request of an attempt is the write's txn, with the fence as a further condition, and with a
 * read of the fence at the end of both branches. It is not nested, since some releases of etcd
 * check no permissions in a nested txn.
 *
 * A move is a request of its own, since the write may change the fence too, and a txn can put a key
 * only once. */
#include "fence.h"

#include "v3.h"

static json_t *keys_of(const struct fence *f)
{
    return v3_keys(bytes_str(f->key), (struct bytes){0});
}

/* An existing key keeps its value and its lease. */
static json_t *move_operation(const struct fence *f)
{
    if (f->revision == 0) {
        return v3_put_operation(bytes_str(f->key), bytes_str(f->value), f->lease);
    }
    return json_pack("{s:{s:o, s:b, s:b}}", "request_put", "key", v3_from_bytes(bytes_str(f->key)),
        "ignore_value", 1, "ignore_lease", 1);
}

static json_t *read_operation(const struct fence *f)
{
    json_t *range = keys_of(f);

    (void)json_object_set_new(range, "keys_only", json_true());
    return json_pack("{s:o}", "request_range", range);
}

/* The caller's. */
static json_t *extended_list(const json_t *txn, const char *name, json_t *last_consume)
{
    json_t *list = json_array();

    (void)json_array_extend(list, json_object_get(txn, name));
    (void)json_array_append_new(list, last_consume);
    return list;
}

static bool writes_after_failure(const json_t *txn)
{
    json_auto_t *failure = json_pack("{s:O*}", "failure", json_object_get(txn, "failure"));

    return !v3_is_read("/kv/txn", failure);
}

json_t *fence_txn_make(const struct fence *f, struct fence_attempt attempt, json_t *txn)
{
    json_auto_t *move = NULL;

    decree_assert(!writes_after_failure(txn));
    if (attempt.step == FENCE_UNGUARDED) {
        return json_incref(txn);
    }
    decree_assert(attempt.revision == f->revision);
    if (attempt.step == FENCE_MOVES) {
        txn = move = json_pack("{s:[o]}", "success", move_operation(f));
    }
    return json_pack("{s:o, s:o, s:o}", "compare",
        extended_list(txn, "compare", v3_compare_mod(keys_of(f), "EQUAL", attempt.revision)),
        "success", extended_list(txn, "success", read_operation(f)), "failure",
        extended_list(txn, "failure", read_operation(f)));
}

bool fence_txn_take(json_t *body, struct fence_attempt attempt, struct fence_reply *ret)
{
    json_t *responses = json_object_get(body, "responses");
    const size_t last = json_array_size(responses) - 1;
    const json_t *range = json_object_get(json_array_get(responses, last), "response_range");

    if (attempt.step == FENCE_UNGUARDED) {
        *ret = (struct fence_reply){.has_held = true};
        return true;
    }
    if (range == NULL) {
        return false;
    }
    ret->revision = v3_int(json_array_get(json_object_get(range, "kvs"), 0), "mod_revision");
    ret->has_held = v3_bool(body, "succeeded") || ret->revision == attempt.revision;
    (void)json_array_remove(responses, last);
    /* Another attempt follows a move. With the same revision, that would never end. */
    return attempt.step == FENCE_WRITES || ret->revision != attempt.revision;
}
