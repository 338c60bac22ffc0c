/* The clocks of operators differ, so revisions give the order of the entries. */
#include "outcomes.h"

#include <inttypes.h>

#include "fleet_json.h"
#include "tree_store.h"

static void put(struct rpc *rpc, const char *key, const char *text)
{
    (void)rpc_call(rpc, V3_WRITE, "/kv/txn",
        json_pack("{s:[o]}", "success", v3_put_operation(bytes_str(key), bytes_str(text), 0)), NULL,
        NULL);
}

/* ---- written versions ---- */

char *outcome_key(int64_t version)
{
    return xasprintf(VERSIONS_OUTCOMES "%010" PRId64, version);
}

int outcomes_read(struct rpc *rpc, json_t *records, struct err *reterr)
{
    _cleanup_tree_ struct tree all = {0};
    int r = tree_store_read(&all, rpc, (struct selection){VERSIONS_OUTCOMES, true}, 0, reterr);

    v3_for_each (record, records) {
        _cleanup_free_ char *key = outcome_key(v3_int(record, "version"));
        const struct tree_entry *e = tree_find(&all, bytes_str(key + strlen(VERSIONS_OUTCOMES)));
        bool is_known = e != NULL && e->revision > v3_int(record, "revision");

        json_object_set_new(
            record, "outcome", text_json(is_known ? (const char *)e->value.data : "unknown"));
    }
    return r;
}

void outcome_write(struct rpc *rpc, int64_t version, const char *outcome)
{
    _cleanup_free_ char *key = outcome_key(version);
    json_t *unchanged = v3_keys(bytes_str(key), (struct bytes){0});

    json_object_update_new(unchanged,
        json_pack("{s:s, s:s, s:o}", "target", "VALUE", "result", "EQUAL", "value",
            v3_from_bytes(bytes_str(outcome))));
    (void)rpc_call(rpc, V3_WRITE, "/kv/txn",
        json_pack("{s:[o], s:[o]}", "compare", unchanged, "failure",
            v3_put_operation(bytes_str(key), bytes_str(outcome), 0)),
        NULL, NULL);
}

const json_t *outcomes_last_good(const json_t *records, size_t from)
{
    for (size_t i = from; i < json_array_size(records); i++) {
        const char *outcome = v3_text(json_array_get(records, i), "outcome");

        if (strcmp(outcome, "refused") != 0 && strcmp(outcome, "held") != 0) {
            return json_array_get(records, i);
        }
    }
    return NULL;
}

/* ---- unwritten versions ---- */

char *unwritten_key(uint64_t time_ms)
{
    return xasprintf(VERSIONS_UNWRITTEN "%013" PRIu64, time_ms);
}

static int read_pairs(struct rpc *rpc, enum v3_kind kind, json_t **ret, struct err *reterr)
{
    json_t *request = selection_keys((struct selection){VERSIONS_UNWRITTEN, true});
    json_auto_t *reply = NULL;
    int r;

    json_object_update_new(
        request, json_pack("{s:s, s:s}", "sort_order", "DESCEND", "sort_target", "CREATE"));
    r = rpc_call(rpc, kind, "/kv/range", request, &reply, reterr);
    *ret = json_incref(json_object_get(reply, "kvs"));
    return r;
}

static json_t *record_of(const json_t *kv)
{
    _cleanup_free_ char *memory = NULL;
    struct bytes text = v3_bytes(kv, "value", &memory);

    return json_loadb((const char *)text.data, text.len, JSON_DECODE_ANY, NULL);
}

int unwritten_read(struct rpc *rpc, json_t **ret, struct err *reterr)
{
    json_auto_t *pairs = NULL;
    int r = read_pairs(rpc, V3_READ, &pairs, reterr);

    *ret = json_array();
    v3_for_each (kv, pairs) {
        json_array_append_new(*ret, record_of(kv));
    }
    return r;
}

void unwritten_write(struct rpc *rpc, uint64_t time_ms, json_t *record, struct unwritten u)
{
    _cleanup_free_ char *key = unwritten_key(time_ms), *text = NULL;
    json_auto_t *pairs = NULL, *reply = NULL, *head = NULL;

    if (rpc_call(rpc, V3_WRITE, "/kv/range",
            v3_keys(BYTES_LITERAL(VERSIONS_HEAD), (struct bytes){0}), &reply, NULL) != 0) {
        return;
    }
    head = record_of(json_array_get(json_object_get(reply, "kvs"), 0));
    json_object_update_new(record,
        json_pack("{s:I, s:s, s:b}", "after", json_integer_value(head), "outcome", u.outcome,
            "spent", u.is_spent));
    text = json_take_text(json_incref(record));
    put(rpc, key, text);
    (void)read_pairs(rpc, V3_WRITE, &pairs, NULL);
    for (size_t i = VERSIONS_KEPT; i < json_array_size(pairs); i++) {
        (void)rpc_call(rpc, V3_WRITE, "/kv/deleterange",
            json_pack("{s:O}", "key", json_object_get(json_array_get(pairs, i), "key")), NULL,
            NULL);
    }
}

bool unwritten_take(struct rpc *rpc, int64_t version, bool spends)
{
    json_auto_t *pairs = NULL, *newest = NULL;
    _cleanup_free_ char *key = NULL, *text = NULL;

    (void)read_pairs(rpc, V3_READ, &pairs, NULL);
    newest = record_of(json_array_get(pairs, 0));
    if (newest == NULL || v3_int(newest, "after") != version || v3_bool(newest, "spent")) {
        return false;
    }
    if (spends) {
        (void)v3_bytes(json_array_get(pairs, 0), "key", &key);
        json_object_set_new(newest, "spent", json_true());
        text = json_take_text(json_incref(newest));
        put(rpc, key, text);
    }
    return true;
}
