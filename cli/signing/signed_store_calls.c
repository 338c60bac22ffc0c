/* The keys are listed first, since large bundles lie between the statements. */
#include "signed_store_calls.h"

#include "clock.h"
#include "put_batch.h"
#include "selection.h"

static int list_keys(struct rpc *rpc, const char *group, struct tree *ret, struct err *reterr)
{
    _cleanup_free_ char *prefix =
        group != NULL ? xasprintf(SITE_GROUPS "%s/", group) : xstrdup(SITE_GROUPS);
    json_t *range = selection_keys((struct selection){prefix, true});
    json_auto_t *reply = NULL;
    int r;

    (void)json_object_set_new(range, "keys_only", json_true());
    r = rpc_call(rpc, V3_READ, "/kv/range", range, &reply, reterr);
    v3_for_each (kv, json_object_get(reply, "kvs")) {
        _cleanup_free_ char *memory = NULL;
        const struct bytes key = v3_bytes(kv, "key", &memory);

        if (bytes_starts_with(key, bytes_str(prefix))) {
            tree_add(ret, (struct tree_entry){.key = key});
        }
    }
    return r;
}

int signed_store_read(
    struct signed_store *s, struct rpc *rpc, const char *group, struct err *reterr)
{
    _cleanup_tree_ struct tree listed = {0}, wanted = {0}, found = {0};
    int r = list_keys(rpc, group, &listed, reterr);

    signed_store_choose_keys(&listed, &wanted);
    if (r == 0) {
        r = values_read(rpc, &wanted, &found, reterr);
    }
    signed_store_take(s, &listed, &found, (int64_t)clock_wall_ms());
    return r;
}

int signed_store_copy_history(const struct signed_store *s, struct rpc *rpc, struct err *reterr)
{
    _cleanup_tree_ struct tree missing = signed_store_list_missing(s);

    return put_batch_send((struct put_batch){.rpc = rpc}, &missing, reterr);
}
