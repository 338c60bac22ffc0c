/* Each range is read with the limit of a page. A call gets it only if the store would have given
 * the same answer at the revision of the txn. */
#include "read_ahead.h"

#include "key_pages.h"
#include "scope.h"

void read_ahead_deinit(struct read_ahead *a)
{
    json_decref(a->requests);
    json_decref(a->responses);
    json_decref(a->header);
    *a = (struct read_ahead){0};
}

static json_t *operation_for(const struct range_ahead *r)
{
    _cleanup_strbuf_ struct strbuf end = {0};
    json_t *range;

    if (r->key[strlen(r->key) - 1] == '/') {
        scope_end(bytes_str(r->key), &end);
    }
    range = v3_keys(bytes_str(r->key), strbuf_bytes(&end));
    (void)json_object_update_new(
        range, json_pack("{s:i, s:b}", "limit", KEY_PAGE_KEYS, "keys_only", r->keys_only));
    return json_pack("{s:o}", "request_range", range);
}

json_t *read_ahead_begin(struct read_ahead *a, const struct range_ahead *ranges, size_t n)
{
    read_ahead_deinit(a);
    a->requests = json_array();
    for (size_t i = 0; i < n; i++) {
        (void)json_array_append_new(a->requests, operation_for(&ranges[i]));
    }
    return json_pack("{s:O}", "success", a->requests);
}

void read_ahead_keep(struct read_ahead *a, const json_t *reply)
{
    a->responses = json_incref(json_object_get(reply, "responses"));
    a->header = json_incref(json_object_get(reply, "header"));
}

static bool is_plain(const json_t *range)
{
    static const char *const fields[] = {
        "key", "range_end", "keys_only", "limit", "serializable", "revision"};
    size_t n_known = 0;

    for (size_t i = 0; i < ARRAY_SIZE(fields); i++) {
        n_known += json_object_get(range, fields[i]) != NULL;
    }
    return n_known == json_object_size(range) && v3_int(range, "revision") == 0;
}

static bool has_same_keys(const json_t *a, const json_t *b)
{
    return strcmp(v3_text(a, "key"), v3_text(b, "key")) == 0 &&
        strcmp(v3_text(a, "range_end"), v3_text(b, "range_end")) == 0 &&
        v3_bool(a, "keys_only") == v3_bool(b, "keys_only");
}

static bool fits_limit(const json_t *found, int64_t limit)
{
    return limit == KEY_PAGE_KEYS || (limit == 0 && !v3_bool(found, "more"));
}

static json_t *take_range(struct read_ahead *a, const json_t *wanted)
{
    for (size_t i = 0; i < json_array_size(a->responses) && is_plain(wanted); i++) {
        const json_t *asked = json_object_get(json_array_get(a->requests, i), "request_range");
        json_t *found = json_object_get(json_array_get(a->responses, i), "response_range");

        if (has_same_keys(asked, wanted) && fits_limit(found, v3_int(wanted, "limit"))) {
            (void)json_object_set(json_incref(found), "header", a->header);
            (void)json_array_remove(a->requests, i);
            (void)json_array_remove(a->responses, i);
            return found;
        }
    }
    return NULL;
}

static json_t *take_txn(struct read_ahead *a, const json_t *txn)
{
    const json_t *operations = json_object_get(txn, "success");
    json_auto_t *responses = json_array();

    if (json_object_size(txn) != 1 || json_array_size(operations) == 0) {
        return NULL;
    }
    v3_for_each (operation, operations) {
        json_t *found = take_range(a, json_object_get(operation, "request_range"));

        if (found == NULL) {
            return NULL;
        }
        (void)json_array_append_new(responses, json_pack("{s:o}", "response_range", found));
    }
    return json_pack(
        "{s:O, s:b, s:O}", "header", a->header, "succeeded", 1, "responses", responses);
}

json_t *read_ahead_answer(struct read_ahead *a, const char *path, const json_t *request)
{
    if (strcmp(path, "/kv/range") == 0) {
        return take_range(a, request);
    }
    return strcmp(path, "/kv/txn") == 0 ? take_txn(a, request) : NULL;
}
