/* Values are read key by key: a range around them may hold millions of keys, and need further
 * permissions. Nested txns let a request have more than TXN_OPS_MAX of them. */
#include "value_reads.h"

#include "escape.h"
#include "values_txn.h"

enum { READS_MAX = 1024, KEY_BYTES_SUM_MAX = 256 * 1024 };

json_t *values_range(const struct tree_entry *e)
{
    return json_pack("{s:o}", "key", v3_from_bytes(e->key));
}

json_t *values_next_request(
    const struct tree *keys, size_t *at, json_t *(*range_of)(const struct tree_entry *e))
{
    json_t *reads = json_array();
    size_t bytes = 0;

    while (*at < keys->n && json_array_size(reads) < READS_MAX && bytes < KEY_BYTES_SUM_MAX) {
        const struct tree_entry *e = &keys->entries[(*at)++];

        json_array_append_new(reads, json_pack("{s:o}", "request_range", range_of(e)));
        bytes += e->key.len;
    }
    return json_pack("{s:o}", "success", txn_nest(reads));
}

void values_take_pairs(struct tree *t, const json_t *pairs)
{
    v3_for_each (kv, pairs) {
        _cleanup_free_ char *key = NULL, *value = NULL;

        tree_add(t,
            (struct tree_entry){.key = v3_bytes(kv, "key", &key),
                .value = v3_bytes(kv, "value", &value),
                .revision = v3_int(kv, "mod_revision"),
                .is_leased = v3_uint(kv, "lease") != 0});
    }
}

void values_take_reply(struct tree *t, const json_t *reply)
{
    t->revision = t->revision != 0 ? t->revision : v3_revision(reply);
    v3_for_each (nested, json_object_get(reply, "responses")) {
        const json_t *txn = json_object_get(nested, "response_txn");

        v3_for_each (response, json_object_get(txn, "responses")) {
            values_take_pairs(
                t, json_object_get(json_object_get(response, "response_range"), "kvs"));
        }
    }
}

void values_read_ahead(struct rpc *rpc, const struct tree *keys)
{
    size_t first = 0;

    if (keys->n > 0) {
        rpc_call_ahead(rpc, "/kv/txn", values_next_request(keys, &first, values_range));
    }
}

/* The store does not say which key of a txn it denies. */
static void name_denied_key(struct rpc *rpc, struct tree_span keys, struct err *reterr)
{
    for (const struct tree_entry *e = keys.first; e != keys.end; e++) {
        if (rpc_call(rpc, V3_READ, "/kv/range", values_range(e), NULL, NULL) != 0) {
            _cleanup_free_ char *key = text_escaped(e->key);

            err_prefix(reterr, "%s", key);
            return;
        }
    }
}

int values_read(struct rpc *rpc, const struct tree *keys, struct tree *ret, struct err *reterr)
{
    int r = 0;

    for (size_t at = 0; at < keys->n && r == 0;) {
        const struct tree_entry *first = &keys->entries[at];
        json_auto_t *reply = NULL;

        r = rpc_call(
            rpc, V3_READ, "/kv/txn", values_next_request(keys, &at, values_range), &reply, reterr);
        if (r == V3_REFUSED) {
            name_denied_key(rpc, (struct tree_span){first, &keys->entries[at]}, reterr);
        }
        values_take_reply(ret, reply);
    }
    if (r == V3_REFUSED && reterr->cause == DECREE_EPERMISSION_DENIED) {
        err_prefix(reterr,
            "cannot read the values of the site (it needs permission to read and write their keys; "
            "see decree role grant-permission)");
    } else if (r != 0) {
        err_prefix(reterr, "cannot read the values of the site");
    }
    (void)tree_sort(ret);
    return r;
}
