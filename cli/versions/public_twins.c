/* The twins are derived from the finished operations, so no writer of a record can forget a field,
 * or reveal a private field. */
#include "public_twins.h"

#include "key_pages.h"
#include "public_record.h"
#include "scope.h"
#include "version_keys.h"

/* ---- with their originals ---- */

static json_t *twin_of_put(const json_t *put)
{
    _cleanup_free_ char *key_memory = NULL, *value_memory = NULL, *twin = NULL, *text = NULL;
    const struct bytes key = v3_bytes(put, "key", &key_memory);

    if (!public_record_has_twin(key)) {
        return NULL;
    }
    twin = public_record_key(key);
    text = public_record_value(key, v3_bytes(put, "value", &value_memory), 0);
    return v3_put_operation(bytes_str(twin), bytes_str(text), 0);
}

static json_t *twin_of_deletion(const json_t *deletion)
{
    _cleanup_free_ char *key_memory = NULL, *end_memory = NULL, *twin = NULL, *twin_end = NULL;
    const struct bytes key = v3_bytes(deletion, "key", &key_memory);
    const struct bytes end = v3_bytes(deletion, "range_end", &end_memory);
    const bool is_report = end.len > 0 && bytes_starts_with(key, BYTES_LITERAL(VERSIONS_REPORTS));

    if (!is_report && !public_record_has_twin(key)) {
        return NULL;
    }
    twin = public_record_key(key);
    twin_end = end.len > 0 ? public_record_key(end) : xstrdup("");
    return json_pack(
        "{s:o}", "request_delete_range", v3_keys(bytes_str(twin), bytes_str(twin_end)));
}

json_t *public_twins_add(json_t *operations)
{
    const size_t n = json_array_size(operations);

    for (size_t i = 0; i < n; i++) {
        const json_t *operation = json_array_get(operations, i);
        const json_t *put = json_object_get(operation, "request_put");
        const json_t *deletion = json_object_get(operation, "request_delete_range");
        const json_t *txn = json_object_get(operation, "request_txn");

        if (put != NULL) {
            (void)json_array_append_new(operations, twin_of_put(put));
        } else if (deletion != NULL) {
            (void)json_array_append_new(operations, twin_of_deletion(deletion));
        } else if (txn != NULL) {
            (void)public_twins_add(json_object_get(txn, "success"));
            (void)public_twins_add(json_object_get(txn, "failure"));
        }
    }
    return operations;
}

/* ---- later ---- */

/* A twin that is older than its original has missed a write of an earlier release. The compares
 * keep a running apply from losing its newer twin. */
static json_t *late_twin(const json_t *kv)
{
    _cleanup_free_ char *key_memory = NULL, *value_memory = NULL, *twin = NULL, *text = NULL;
    const struct bytes key = v3_bytes(kv, "key", &key_memory), none = {0};
    const int64_t written = v3_int(kv, "mod_revision");
    const bool is_of_group = bytes_starts_with(key, BYTES_LITERAL(SITE_GROUPS));

    if (!public_record_has_twin(key)) {
        return NULL;
    }
    twin = public_record_key(key);
    text = public_record_value(key, v3_bytes(kv, "value", &value_memory),
        is_of_group ? written : v3_int(kv, "create_revision"));
    return json_pack("{s:{s:[o, o], s:[o]}}", "request_txn", "compare",
        v3_compare_mod(v3_keys(key, none), "EQUAL", written),
        v3_compare_mod(v3_keys(bytes_str(twin), none), "LESS", written), "success",
        v3_put_operation(bytes_str(twin), bytes_str(text), 0));
}

static int write_late_twins(struct rpc *rpc, const json_t *kvs, struct err *reterr)
{
    enum { TWINS_PER_TXN = 8 }; /* a report may have a hundred kilobytes */
    json_auto_t *batch = json_array();
    int r = 0;

    for (size_t i = 0; i < json_array_size(kvs) && r == 0; i++) {
        const bool is_last = i + 1 == json_array_size(kvs);

        (void)json_array_append_new(batch, late_twin(json_array_get(kvs, i)));
        if (json_array_size(batch) == TWINS_PER_TXN || (is_last && json_array_size(batch) > 0)) {
            r = rpc_call(rpc, V3_HARMLESS, "/kv/txn",
                json_pack("{s:o}", "success", json_copy(batch)), NULL, reterr);
            (void)json_array_clear(batch);
        }
    }
    return r;
}

static int complete_prefix(struct rpc *rpc, const char *prefix, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf end = {0};
    _cleanup_key_pages_ struct key_pages pages = {
        rpc, prefix, .keys_only = strcmp(prefix, SITE_GROUPS) == 0};
    int r = 0;

    scope_end(bytes_str(prefix), &end);
    pages.end = strbuf_cstr(&end);
    while (r == 0 && !pages.is_done) {
        json_auto_t *kvs = NULL;

        r = key_pages_next(&pages, &kvs, reterr);
        if (r == 0) {
            r = write_late_twins(rpc, kvs, reterr);
        }
    }
    return r;
}

int public_twins_complete(struct rpc *rpc, struct err *reterr)
{
    static const char *const prefixes[] = {VERSIONS_LOG, VERSIONS_UNWRITTEN, VERSIONS_RESTARTS,
        VERSIONS_OUTCOMES, VERSIONS_REPORTS, SITE_GROUPS};
    int r = 0;

    for (size_t i = 0; i < ARRAY_SIZE(prefixes) && r == 0; i++) {
        r = complete_prefix(rpc, prefixes[i], reterr);
    }
    return r;
}
