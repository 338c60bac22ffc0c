/* A txn takes etcd's usual call whenever it fits, and otherwise the larger call of decreepb.Site.
 */
#include "values_txn.h"

#include "commands.h"

json_t *txn_nest(json_t *list_consume)
{
    json_t *ret = json_array(), *inner = NULL;

    v3_for_each (operation, list_consume) {
        if (json_array_size(inner) % NESTED_MAX == 0) {
            inner = json_array();
            json_array_append_new(ret, json_pack("{s:{s:o}}", "request_txn", "success", inner));
        }
        json_array_append(inner, operation);
    }
    json_decref(list_consume);
    return ret;
}

void txn_add_nested(json_t *list, json_t *operation_consume)
{
    enum { GROUP_MAX = 100 }; /* the rest of TXN_OPS_MAX is for the groups themselves */
    const json_t *last = json_array_get(list, json_array_size(list) - 1);
    json_t *group = json_object_get(json_object_get(last, "request_txn"), "success");

    if (group == NULL || json_array_size(group) == GROUP_MAX) {
        group = json_array();
        json_array_append_new(list, json_pack("{s:{s:o}}", "request_txn", "success", group));
    }
    json_array_append_new(group, operation_consume);
}

/* A put has no field for a lease, since the fields of a request are limited. */
void values_txn_add(json_t *list, const struct tree_entry *e)
{
    json_array_append_new(list,
        e->is_deleted ? json_pack("{s:{s:o}}", "request_delete_range", "key", v3_from_bytes(e->key))
                      : json_pack("{s:{s:o, s:o}}", "request_put", "key", v3_from_bytes(e->key),
                            "value", v3_from_bytes(e->value)));
}

static bool is_usual(const struct tree *writes)
{
    return writes->n <= VALUES_TXN_USUAL_MAX &&
        values_txn_bytes(writes) <= VALUES_TXN_USUAL_BYTES_MAX;
}

int values_txn_send(struct rpc *rpc, const struct tree *writes, json_t *txn_consume, json_t **ret,
    struct err *reterr)
{
    int r;

    if (is_usual(writes) || rpc_is_etcd(rpc)) {
        return rpc_write_large(rpc, txn_consume, ret, reterr);
    }
    rpc_prefer_grpc(rpc, true);
    r = rpc_call(rpc, V3_WRITE, "/site/txn", txn_consume, ret, reterr);
    rpc_prefer_grpc(rpc, false);
    return r;
}
