/* A host reads the proposed values when its turn comes, and cannot tell a deleted key from a key
 * that was never proposed. Any user with the permission to write a key can delete its proposed
 * value, and the host would then pass with the old value. So before the write, the command checks
 * that the proposed values are unchanged. */
#include "apply_state.h"
#include "plan_keys.h"
#include "value_reads.h"

static void list_proposed(const struct apply *a, struct tree *ret)
{
    if (a->plan.number == 0 || a->turns.choice.n == 0) {
        return;
    }
    for (size_t i = 0; i < a->proposal.values.n; i++) {
        const struct bytes key = a->proposal.values.entries[i].key;

        if (open_plan_proposes(key)) {
            tree_add(ret, (struct tree_entry){.key = key});
        }
    }
}

static json_t *proposed_range(const struct tree_entry *e)
{
    _cleanup_strbuf_ struct strbuf key = {0};

    open_plan_key_of(e->key, &key);
    return json_pack("{s:o, s:b}", "key", v3_from_bytes(strbuf_bytes(&key)), "keys_only", 1);
}

void apply_read_proposed_ahead(struct apply *a)
{
    _cleanup_tree_ struct tree keys = {0};
    size_t first = 0;

    list_proposed(a, &keys);
    if (keys.n > 0) {
        rpc_call_ahead(a->cli->rpc, "/kv/txn", values_next_request(&keys, &first, proposed_range));
    }
}

int apply_check_proposed(struct apply *a)
{
    _cleanup_tree_ struct tree keys = {0}, found = {0};
    size_t n_unchanged = 0;

    list_proposed(a, &keys);
    for (size_t at = 0; at < keys.n;) {
        json_auto_t *reply = NULL;
        const int r = rpc_call(a->cli->rpc, V3_READ, "/kv/txn",
            values_next_request(&keys, &at, proposed_range), &reply, &a->error);

        if (r != 0) {
            return r;
        }
        values_take_reply(&found, reply);
    }
    for (size_t i = 0; i < found.n; i++) {
        n_unchanged += found.entries[i].revision == a->plan.number;
    }
    if (n_unchanged == keys.n) {
        return 0;
    }
    return err_set(&a->error, CMD_SAID_NO,
        "somebody has changed a proposed value below " PLAN_VALUES
        ", so this version is not written; run the command again");
}
