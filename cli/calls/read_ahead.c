/* A call gets a known range only if the store would have given the same answer at the revision of
 * the txn. */
#include "read_ahead.h"

#include "key_pages.h"
#include "request_limits.h"
#include "scope.h"

/* ---- lists ---- */

void read_list_add_range(struct read_list *l, json_t *range_consume)
{
    (void)json_object_set_new(range_consume, "serializable", json_boolean(l->is_serializable));
    l->ranges = l->ranges != NULL ? l->ranges : json_array();
    (void)json_array_append_new(l->ranges, range_consume);
}

static json_t *range_of(const char *key, int limit, bool keys_only)
{
    _cleanup_strbuf_ struct strbuf end = {0};
    json_t *range;

    if (key[strlen(key) - 1] == '/') {
        scope_end(bytes_str(key), &end);
    }
    range = v3_keys(bytes_str(key), strbuf_bytes(&end));
    (void)json_object_update_new(
        range, json_pack("{s:i, s:b}", "limit", limit, "keys_only", keys_only));
    return range;
}

void read_list_add(struct read_list *l, const char *key)
{
    read_list_add_range(l, range_of(key, KEY_PAGE_KEYS, false));
}

void read_list_add_keys(struct read_list *l, const char *prefix, int limit)
{
    read_list_add_range(l, range_of(prefix, limit, true));
}

json_t *read_list_next_txn(struct read_list *l)
{
    json_t *operations;

    if (json_array_size(l->ranges) == 0) {
        json_decref(TAKE_PTR(l->ranges));
        return NULL;
    }
    operations = json_array();
    while (json_array_size(l->ranges) > 0 && json_array_size(operations) < TXN_OPS_MAX) {
        (void)json_array_append_new(
            operations, json_pack("{s:O}", "request_range", json_array_get(l->ranges, 0)));
        (void)json_array_remove(l->ranges, 0);
    }
    return json_pack("{s:o}", "success", operations);
}

/* ---- answers ---- */

/* Equal for requests that differ only in their limit and their consistency. The caller's. */
static char *id_of(const json_t *range)
{
    json_auto_t *rest = json_deep_copy(range);

    (void)json_object_del(rest, "limit");
    (void)json_object_del(rest, "serializable");
    (void)json_object_update_new(rest,
        json_pack("{s:s, s:b, s:I}", "range_end", v3_text(range, "range_end"), "keys_only",
            v3_bool(range, "keys_only"), "revision", (json_int_t)v3_int(range, "revision")));
    return json_dumps(rest, JSON_COMPACT | JSON_SORT_KEYS);
}

void read_ahead_keep(json_t *known, const json_t *txn, const json_t *reply)
{
    size_t i = 0;

    v3_for_each (operation, json_object_get(txn, "success")) {
        const json_t *response = json_array_get(json_object_get(reply, "responses"), i++);
        json_t *asked = json_object_get(operation, "request_range");
        json_t *found = json_object_get(response, "response_range");

        if (asked != NULL && found != NULL) {
            _cleanup_free_ char *id = id_of(asked);

            (void)json_object_set(found, "header", json_object_get(reply, "header"));
            (void)json_object_set_new(known, id, json_pack("[O, O]", asked, found));
        }
    }
}

static bool serves(const json_t *asked, const json_t *found, const json_t *wanted)
{
    const int64_t limit = v3_int(wanted, "limit");

    if (v3_bool(asked, "serializable") && !v3_bool(wanted, "serializable")) {
        return false;
    }
    if (limit == v3_int(asked, "limit")) {
        return true;
    }
    return !v3_bool(found, "more") && (limit == 0 || v3_int(found, "count") <= limit);
}

static json_t *answer_range(const json_t *known, const json_t *wanted)
{
    _cleanup_free_ char *id = wanted != NULL ? id_of(wanted) : NULL;
    const json_t *pair = json_object_get(known, id);
    json_t *found = json_array_get(pair, 1);

    return found != NULL && serves(json_array_get(pair, 0), found, wanted) ? json_incref(found)
                                                                           : NULL;
}

/* Its header is that of its oldest range. */
static json_t *answer_txn(const json_t *known, const json_t *txn)
{
    json_auto_t *responses = json_array();
    const json_t *oldest = NULL;

    if (json_object_size(txn) != 1) {
        return NULL;
    }
    v3_for_each (operation, json_object_get(txn, "success")) {
        const json_t *nested = json_object_get(operation, "request_txn");
        json_t *found = nested != NULL
            ? answer_txn(known, nested)
            : answer_range(known, json_object_get(operation, "request_range"));

        if (found == NULL) {
            return NULL;
        }
        if (oldest == NULL || v3_revision(found) < v3_revision(oldest)) {
            oldest = found;
        }
        (void)json_array_append_new(responses,
            json_pack("{s:o}", nested != NULL ? "response_txn" : "response_range", found));
    }
    if (oldest == NULL) {
        return NULL;
    }
    return json_pack("{s:O*, s:b, s:O}", "header", json_object_get(oldest, "header"), "succeeded",
        1, "responses", responses);
}

json_t *read_ahead_answer(const json_t *known, const char *path, const json_t *request)
{
    if (strcmp(path, "/kv/range") == 0) {
        return answer_range(known, request);
    }
    return strcmp(path, "/kv/txn") == 0 ? answer_txn(known, request) : NULL;
}

bool read_ahead_is_write(const char *path, const json_t *request)
{
    return strcmp(path, "/kv/put") == 0 || strcmp(path, "/kv/deleterange") == 0 ||
        !v3_is_read("/kv/txn", request);
}
