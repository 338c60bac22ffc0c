/* A call in the store.
 *
 * A reply stays in memory until the client reads it, so it needs room: on its connection, and in
 * the budget of all replies. If a read finds no room, it is postponed: conn_flush submits it again
 * later. A write cannot be repeated, so its reply goes ahead. If the reply to a write is lost,
 * because its connection holds more than all others, the client learns that the write may have
 * happened.
 *
 * The store refuses a call if users or rights have changed since its user was recognized. The call
 * is then submitted again, a few times. A token or a certificate that looks wrong may be newer than
 * this member's users: it is checked once more after a linearizable read.
 *
 * A large reply comes in parts (reply_parts.h). A connection gets the large replies to its reads
 * one at a time, and so does the process if they need too much memory together. Large replies to
 * writes do not wait. */
#include "audit.h"
#include "decode.h"
#include "encode.h"
#include "login.h"
#include "rpc_impl.h"
#include "trust_calls.h"

enum { TRIES_MAX = 5 /* a script that makes users changes them so often during a call */ };

bool rpc_call_is_read(const struct store_call *call)
{
    switch (call->kind) {
    case STORE_RANGE:
    case STORE_LEASE_TTL:
    case STORE_LEASE_LIST:
    case STORE_MEMBER_LIST:
    case STORE_STATUS:
    case STORE_AUTH_STATUS:
    case STORE_USER_GET:
    case STORE_USER_LIST:
    case STORE_ROLE_GET:
    case STORE_ROLE_LIST:
    case STORE_AUTH_VISIT:
    case STORE_HASH:
    case STORE_HASH_KV:
        return true;
    case STORE_TXN:
        return store_txn_is_readonly(call);
    case STORE_ALARM:
        return call->alarm.action == STORE_ALARM_GET;
    default:
        return false;
    }
}

/* ---- room for replies ---- */

/* A write cannot be repeated. The replies to reads of other kinds are rarely large. */
static bool can_postpone(const struct store_call *call)
{
    return call->kind == STORE_RANGE || call->kind == STORE_LEASE_LIST ||
        (call->kind == STORE_LEASE_TTL && call->lease_ttl.keys) ||
        (call->kind == STORE_TXN && rpc_call_is_read(call));
}

void rpc_postpone(struct exchange *ex, size_t bytes, bool conn_is_full)
{
    struct conn *c = ex->conn;

    rpc_set_state(ex, RPC_POSTPONED);
    list_add_tail(&c->waiting, &ex->rpc.queue_link);
    c->postponed_bytes = MAX(c->postponed_bytes, bytes);
    if (conn_is_full) {
        conn_mark_dirty(c);
    } else {
        api_wait_for_room(c, bytes);
    }
}

/* A single reply without room may exceed the limit. So reading clients get large replies in turn,
 * also while stuck clients fill the budget. */
static bool take_room(struct exchange *ex, size_t bytes)
{
    return api_has_room(ex->conn, bytes) || exchange_take_oversized(ex);
}

/* Small requests can have large replies. Many of them at once fill the connection, or the process.
 */
static bool postpone_if_full(struct exchange *ex, size_t bytes)
{
    bool is_full = conn_is_full(ex->conn), may_wait = can_postpone(&ex->rpc.call);

    if (ex->rpc.large || ((!is_full || !may_wait) && take_room(ex, bytes)) || !may_wait) {
        return false;
    }
    rpc_postpone(ex, bytes, is_full);
    return true;
}

/* ---- the reply ---- */

/* Its reply must not wait for room behind the request itself. */
static void uncount_request(struct exchange *ex)
{
    if (ex->service_bytes != 0) {
        ex->service_bytes = 0;
        exchange_count(ex);
    }
}

/* Decides with the first part whether the large reply may begin now. Returns false if the call is
 * postponed. */
static bool begin_parts(struct exchange *ex, const struct store_part *first)
{
    size_t expected = encode_part_estimate(first, first->about);
    struct conn *c = ex->conn;
    bool may_wait = can_postpone(&ex->rpc.call), is_next = c->large == NULL && !conn_is_full(c);

    if (((is_next || !may_wait) && take_room(ex, expected)) || !may_wait) {
        rpc_parts_begin(ex, ex->api->oversized != ex ? expected : 0);
        return true;
    }
    store_cancel(ex->api->store, &ex->rpc.call);
    rpc_postpone(ex, expected, !is_next);
    return false;
}

static bool on_part(struct store_call *call, const struct store_part *part)
{
    struct exchange *ex = container_of(call, struct exchange, rpc.call);

    decree_assert(ex->rpc.state == RPC_CALLING && !ex->done);
    uncount_request(ex);
    if (!ex->rpc.large && !begin_parts(ex, part)) {
        return false;
    }
    rpc_parts_add(ex, part);
    /* The first part says little if it is empty, as in a sorted range, or if its values are small.
     */
    if (ex->api->oversized != ex &&
        ex->out_counted > 2 * ex->rpc.parts_expected + CONN_BYTES_HIGH &&
        !take_room(ex, ex->out_counted) && can_postpone(call)) {
        size_t bytes = 2 * ex->out_counted;

        store_cancel(ex->api->store, call);
        rpc_parts_drop(ex);
        rpc_postpone(ex, bytes, false);
        return false;
    }
    return true;
}

static void on_reply(struct store_call *call, int status, const struct store_reply *reply)
{
    struct exchange *ex = container_of(call, struct exchange, rpc.call);
    size_t expected;
    struct pbw w;

    decree_assert(ex->rpc.state == RPC_CALLING && !ex->done);
    rpc_set_state(ex, RPC_REPLYING);
    uncount_request(ex);
    /* A token names no user as long as this member believes that authentication is off. */
    if ((status == DECREE_EAUTH_OLD_REVISION ||
            (status == DECREE_EUSER_EMPTY && ex->token.len != 0)) &&
        ++ex->rpc.tries < TRIES_MAX) {
        rpc_submit(ex);
        return;
    }
    if (status < 0 && reply != NULL && reply->silent.len != 0) {
        rpc_fail_silent(ex, reply->silent);
        return;
    }
    if (status == STORE_EOLD_MEMBER) {
        rpc_end(ex, GRPC_FAILED_PRECONDITION,
            "a member is down or runs version 0.1.0, which cannot raise the revision or take "
            "requests beyond the default limits: upgrade and start all members");
        return;
    }
    if (status < 0) {
        rpc_fail(ex, status);
        return;
    }
    audit_reply(ex, reply);
    expected = encode_reply_estimate(call->kind, reply);
    if (postpone_if_full(ex, expected)) {
        return;
    }
    if (!ex->rpc.large && encode_gaps(call->kind, reply) > 0) {
        rpc_parts_begin(ex, expected); /* on_part never ran: all ranges in parts are empty */
    }
    if (ex->rpc.large) {
        rpc_parts_send(ex, reply);
        return;
    }
    pbw_init_sharing(&w, expected + GRPC_PREFIX_BYTES, ex->rpc.json);
    encode_reply(&w, call->kind, reply);
    rpc_send(ex, &w);
}

static void on_caught_up(
    struct store_call *call, int status _unused_, const struct store_reply *reply _unused_)
{
    struct exchange *ex = container_of(call, struct exchange, rpc.call);

    rpc_set_state(ex, RPC_REPLYING);
    *call = *ex->rpc.put_aside;
    rpc_submit(ex);
}

/* Replaces the call by a linearizable read, once. Returns false if the call cannot wait: a stream
 * has forgotten its token, and reads such as Status must answer at once without a leader. */
static bool put_aside(struct exchange *ex)
{
    struct rpc *rpc = &ex->rpc;

    if (rpc->put_aside != NULL || method_is_stream(rpc->method) ||
        (rpc_call_is_read(&rpc->call) && !store_has_leader(ex->api->store))) {
        return false;
    }
    rpc->put_aside = arena_alloc(&ex->arena, sizeof(*rpc->put_aside));
    if (rpc->put_aside == NULL) {
        return false;
    }
    *rpc->put_aside = rpc->call;
    rpc->call =
        (struct store_call){.kind = STORE_AUTH_STATUS, .cb = on_caught_up, .owner = ex->conn};
    return true;
}

void rpc_submit(struct exchange *ex)
{
    int err = login_identify(ex, &ex->rpc.call.by);

    if (err < 0 && !put_aside(ex)) {
        rpc_fail(ex, err);
        return;
    }
    rpc_set_state(ex, RPC_CALLING);
    store_submit(ex->api->store, &ex->rpc.call);
}

void rpc_call_decoded(struct exchange *ex, const struct arena *arena, size_t bytes)
{
    struct rpc *rpc = &ex->rpc;

    rpc->call.cb = on_reply;
    rpc->call.part = on_part;
    rpc->call.owner = ex->conn;
    rpc->call.host = budget_owner(ex->api->budgets, ex->conn->budget_id);
    rpc->call.bytes_max = ex->api->options.request_bytes_max;
    if (rpc->call.kind == STORE_TXN) {
        if (!rpc->call.txn_summary.is_known) {
            rpc->call.txn_summary = txn_request_summarize(&rpc->call.txn);
        }
        if (rpc->call.txn_summary.ops > ex->api->options.txn_ops_max) {
            rpc->call.txn_summary.status = DECREE_ETOO_MANY_OPS;
        }
        ex->conn->turn_requests +=
            (rpc->call.txn.n_success + rpc->call.txn.n_failure) / OPS_PER_REQUEST;
        ex->service_bytes = arena->used - MIN(arena->used, 8 * bytes + DECODE_BYTES_FREE);
        exchange_count(ex);
    }
    rpc->call_bytes = bytes;
    rpc->tries = 0;
    rpc_submit(ex);
}

void rpc_call_store(
    struct exchange *ex, const ProtobufCMessage *m, struct arena *arena, size_t bytes)
{
    struct store_call *call = &ex->rpc.call;
    int r;

    *call = (struct store_call){0};
    r = decode_request(ex->rpc.method->call, m, arena, call);
    r = r < 0 ? r : trust_check_urls(ex->api, call);
    if (r < 0) {
        rpc_fail(ex, r);
    } else {
        rpc_call_decoded(ex, arena, bytes);
    }
}
