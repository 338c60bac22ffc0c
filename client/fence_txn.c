/* The request of an attempt, and its reply:
 *
 *     if the fence has the known revision:  the write, or the move; then read the fence
 *     else:                                 read the fence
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

json_t *fence_txn_make(const struct fence *f, struct fence_attempt attempt, json_t *txn)
{
    json_t *operation, *range;
    json_auto_t *read = NULL;

    if (attempt.step == FENCE_UNGUARDED) {
        return json_incref(txn);
    }
    decree_assert(attempt.revision == f->revision);
    operation =
        attempt.step == FENCE_MOVES ? move_operation(f) : json_pack("{s:O}", "request_txn", txn);
    range = keys_of(f);
    (void)json_object_set_new(range, "keys_only", json_true());
    read = json_pack("{s:o}", "request_range", range);
    return json_pack("{s:[o], s:[o, O], s:[O]}", "compare",
        v3_compare_mod(keys_of(f), "EQUAL", attempt.revision), "success", operation, read,
        "failure", read);
}

static json_t *response_at(const json_t *body, size_t position, const char *kind)
{
    return json_object_get(json_array_get(json_object_get(body, "responses"), position), kind);
}

bool fence_txn_read(const json_t *body, struct fence_attempt attempt, struct fence_reply *ret)
{
    const bool has_held = v3_bool(body, "succeeded");
    const json_t *range = response_at(body, has_held ? 1 : 0, "response_range");

    *ret = (struct fence_reply){
        has_held, v3_int(json_array_get(json_object_get(range, "kvs"), 0), "mod_revision")};
    if (attempt.step == FENCE_UNGUARDED) {
        return true;
    }
    if (attempt.step == FENCE_WRITES && has_held) {
        return range != NULL && json_is_object(response_at(body, 0, "response_txn"));
    }
    /* Another attempt follows this reply. With the same revision, that would never end. */
    return range != NULL && ret->revision != attempt.revision;
}

json_t *fence_txn_unwrap(json_t *body, struct fence_attempt attempt)
{
    json_t *inner = response_at(body, 0, "response_txn");

    if (attempt.step == FENCE_UNGUARDED) {
        return body;
    }
    (void)json_object_set(inner, "header", json_object_get(body, "header"));
    return inner;
}
