/* Each call has a key of its own, so no host reads anything that grows with the fleet. */
#include "apply_calls.h"

#include "plan_ask.h"
#include "plan_keys.h"
#include "values_txn.h"

enum {
    /* The most hosts in a txn without nested txns. Withdrawals always have this limit, since each
     * needs a comparison, and these cannot be nested. */
    TXN_HOSTS_MAX = 100,
    NESTED_HOSTS_MAX = 1000,
    TXN_BYTES_MAX = 512 * 1024,
};

struct calls_txn {
    json_t *guards, *operations;
    size_t bytes;
};

static struct plan_question running_question(const struct apply *a)
{
    return (struct plan_question){.number = a->plan.number,
        .running = {.version = apply_number(a), .author = a->record.author},
        .secret_roles = a->proposal.secret_roles,
        .is_revert = a->policy.is_lenient};
}

/* ---- operations ---- */

static void add_put(struct apply_calls *c, struct calls_txn *txn, const char *key, const char *text)
{
    json_array_append_new(
        txn->operations, v3_put_operation(bytes_str(key), bytes_str(text), c->a->plan.lease));
    txn->bytes += strlen(key) + strlen(text);
}

static void add_call(struct apply_calls *c, struct calls_txn *txn, const struct apply_host *h)
{
    struct apply *a = c->a;
    struct host_call call = h->turn.call;
    _cleanup_free_ char *key = host_call_key(h->groups, h->candidate.host), *text = NULL;

    call.plan = a->plan.number;
    call.has_site = a->proposal.bundles.n > 0;
    call.is_revert = a->policy.is_lenient;
    call.reverts_to = a->change.back.revision;
    call.reverts_until = a->change.back.until;
    call.runs_left_setups = a->runs_setups;
    call.repairs = a->options.repairs;
    call.marks = strbuf_cstr(&a->change.marks);
    call.seal_key = bytes_make(c->keys.public_key, SEAL_KEY_BYTES);
    text = host_call_format(&call);
    add_put(c, txn, key, text);
}

static void add_withdrawal(struct apply_calls *c, struct calls_txn *txn, const struct apply_host *h)
{
    _cleanup_free_ char *answer = xasprintf(PLAN_ANSWERS "%s", h->candidate.host);
    _cleanup_free_ char *key = host_call_key(h->groups, h->candidate.host);

    json_array_append_new(txn->guards,
        v3_compare_mod(v3_keys(bytes_str(answer), (struct bytes){0}), "LESS", c->a->plan.seen + 1));
    json_array_append_new(txn->operations,
        json_pack("{s:o}", "request_delete_range", v3_keys(bytes_str(key), (struct bytes){0})));
}

/* ---- transactions ---- */

/* Writes or deletes the calls, in as many txns as they need. `guards` has further comparisons, and
 * is NULL unless the calls make hosts install files. A txn with such calls is not repeated after a
 * lost connection, since a host may have refused the version meanwhile. */
static int send_all(struct apply_calls *c, struct host_list hosts, bool withdraws, json_t *guards,
    bool *ret_is_done)
{
    struct apply *a = c->a;
    const bool is_nested = !withdraws && hosts.n > TXN_HOSTS_MAX;
    int r = 0;

    *ret_is_done = true;
    for (size_t i = 0; i < hosts.n && r == 0 && *ret_is_done;) {
        struct calls_txn txn = {json_pack("[o]", open_plan_guard(&a->plan)), json_array(), 0};
        const size_t end = MIN(hosts.n, i + (is_nested ? NESTED_HOSTS_MAX : TXN_HOSTS_MAX));
        json_auto_t *reply = NULL;

        (void)json_array_extend(txn.guards, guards);
        for (; i < end && txn.bytes < TXN_BYTES_MAX; i++) {
            (withdraws ? add_withdrawal : add_call)(c, &txn, hosts.hosts[i]);
        }
        if (!c->is_running) {
            const struct plan_question question = running_question(a);
            _cleanup_free_ char *text = plan_question_format(&question);

            add_put(c, &txn, PLAN_OPEN, text);
        }
        txn.operations = is_nested ? txn_nest(txn.operations) : txn.operations;
        rpc_prefer_grpc(a->cli->rpc, is_nested);
        r = rpc_call(a->cli->rpc, guards != NULL ? V3_FENCED_ONCE : V3_FENCED, "/kv/txn",
            json_pack("{s:o, s:o}", "compare", txn.guards, "success", txn.operations), &reply,
            &a->error);
        rpc_prefer_grpc(a->cli->rpc, false);
        *ret_is_done = v3_bool(reply, "succeeded");
        c->is_running = c->is_running || *ret_is_done;
    }
    return r;
}

int apply_calls_write(struct apply_calls *c, struct host_list hosts)
{
    bool is_done;
    const int r = send_all(c, hosts, false, NULL, &is_done);

    if (r != 0) {
        return r;
    }
    return is_done ? 0 : open_plan_say_ended(&c->a->plan, &c->a->error);
}

int apply_calls_write_unless_incident(struct apply_calls *c, struct host_list hosts)
{
    json_auto_t *guards = apply_guard_incident(c->a), *no_guards = json_array();
    bool is_done = false;
    int r;

    if (rpc_pause(c->a->cli->rpc, 0) != 0) {
        return err_set(&c->a->error, RPC_INTERRUPTED, "interrupted");
    }
    r = guards != NULL ? send_all(c, hosts, false, guards, &is_done) : 0;
    if (r != 0 || is_done) {
        return r;
    }
    r = apply_check_incident(c->a);
    if (r != 0) {
        return r;
    }
    if (open_plan_defers_write(&c->a->plan)) {
        return err_set(&c->a->error, V3_UNREACHABLE, "the link to the store was lost");
    }
    r = send_all(c, hosts, false, no_guards, &is_done);
    if (r != 0) {
        return r;
    }
    return is_done ? 0 : open_plan_say_ended(&c->a->plan, &c->a->error);
}

int apply_calls_withdraw(struct apply_calls *c, struct host_list hosts, bool *ret_is_done)
{
    return send_all(c, hosts, true, NULL, ret_is_done);
}

int apply_calls_begin(struct apply_calls *c)
{
    struct apply *a = c->a;
    struct plan_question question;
    struct read_list reads = {0};
    int r;

    if (!seal_keys_make(&c->keys)) {
        return err_set(&a->error, CMD_SAID_NO, "cannot make a key for the output of the hosts");
    }
    if (a->plan.number != 0) {
        return 0;
    }
    r = apply_propose_values(a);
    if (r != 0) {
        return r;
    }
    question = running_question(a);
    c->is_running = true;
    r = open_plan_begin(&a->plan,
        (struct plan_contents){&question, &a->proposal.values, &a->proposal.bundles}, PLAN_WAIT_MS,
        &a->error);
    if (r != 0) {
        return r;
    }
    read_list_add(&reads, VERSIONS_LOG);
    rpc_read_ahead(a->cli->rpc, &reads);
    values_read_ahead(a->cli->rpc, &a->change.writes);
    return apply_check_unchanged(a);
}
