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

enum { TRIES_MAX = 5 /* a script that makes users changes them so often during a call */ };

/* ---- room for replies ---- */

/* A write cannot be repeated. The replies to reads of other kinds are rarely large. */
static bool can_postpone(const struct store_call *call)
{
    return call->kind == STORE_RANGE || call->kind == STORE_LEASE_LIST ||
        (call->kind == STORE_LEASE_TTL && call->lease_ttl.keys) ||
        (call->kind == STORE_TXN && api_call_is_read(call));
}

/* Small requests can have large replies. Many of them at once fill the connection, or the process.
 */
static bool postpone_if_full(struct exchange *ex, size_t bytes)
{
    bool is_full = conn_is_full(ex->conn), may_wait = can_postpone(&rpc_of(ex)->call);

    if (rpc_of(ex)->large || ((!is_full || !may_wait) && room_take(ex, bytes)) || !may_wait) {
        return false;
    }
    room_postpone(ex, bytes, is_full);
    return true;
}

/* ---- the reply ---- */

/* Its reply must not wait for room behind the request itself. */
static void uncount_request(struct exchange *ex)
{
    if (ex->memory.service != 0 && !rpc_of(ex)->large) {
        ex->memory.service = 0;
        exchange_count(ex);
    }
}

/* Decides with the first part whether the large reply may begin now. Returns false if the call is
 * postponed. */
static bool begin_parts(struct exchange *ex, const struct store_part *first)
{
    size_t expected = encode_part_estimate(first, first->about);
    struct conn *c = ex->conn;
    bool may_wait = can_postpone(&rpc_of(ex)->call),
         is_next = c->room.large == NULL && !conn_is_full(c);

    if (((is_next || !may_wait) && room_take(ex, expected)) || !may_wait) {
        rpc_parts_begin(ex, ex->server->room.oversized != ex ? expected : 0);
        return true;
    }
    store_cancel(api_store(ex), &rpc_of(ex)->call);
    room_postpone(ex, expected, !is_next);
    return false;
}

static bool on_part(struct store_call *call, const struct store_part *part)
{
    struct exchange *ex = rpc_exchange(call);

    decree_assert(ex->intake.phase == PHASE_CALLING && !ex->done);
    uncount_request(ex);
    if (!rpc_of(ex)->large && !begin_parts(ex, part)) {
        return false;
    }
    rpc_parts_add(ex, part);
    /* The first part says little if it is empty, as in a sorted range, or if its values are small.
     */
    if (ex->server->room.oversized != ex &&
        ex->memory.out > 2 * rpc_of(ex)->parts_expected + CONN_BYTES_HIGH &&
        !room_take(ex, ex->memory.out) && can_postpone(call)) {
        size_t bytes = 2 * ex->memory.out;

        store_cancel(api_store(ex), call);
        rpc_parts_drop(ex);
        room_postpone(ex, bytes, false);
        return false;
    }
    return true;
}

static void on_reply(struct store_call *call, int status, const struct store_reply *reply)
{
    struct exchange *ex = rpc_exchange(call);
    size_t expected;
    struct pbw w;

    decree_assert(ex->intake.phase == PHASE_CALLING && !ex->done);
    intake_set_phase(ex, PHASE_REPLYING);
    uncount_request(ex);
    /* A token names no user as long as this member believes that authentication is off. */
    if ((status == DECREE_EAUTH_OLD_REVISION ||
            (status == DECREE_EUSER_EMPTY && ex->login.token.len != 0)) &&
        ++rpc_of(ex)->tries < TRIES_MAX) {
        rpc_submit(ex);
        return;
    }
    if (status < 0 && reply != NULL && reply->silent.len != 0) {
        rpc_fail_silent(ex, reply->silent);
        return;
    }
    if (status < 0) {
        rpc_fail(ex, status);
        return;
    }
    audit_reply(ex, call, reply);
    expected = encode_reply_estimate(call->kind, reply);
    if (postpone_if_full(ex, expected)) {
        return;
    }
    if (!rpc_of(ex)->large && encode_gaps(call->kind, reply) > 0) {
        rpc_parts_begin(ex, expected); /* on_part never ran: all ranges in parts are empty */
    }
    if (rpc_of(ex)->large) {
        rpc_parts_send(ex, reply);
        return;
    }
    pbw_init_sharing(&w, expected + GRPC_PREFIX_BYTES, rpc_of(ex)->json);
    encode_reply(&w, call->kind, reply);
    rpc_send(ex, &w);
}

static void on_caught_up(
    struct store_call *call, int status, const struct store_reply *reply _unused_)
{
    struct exchange *ex = rpc_exchange(call);

    intake_set_phase(ex, PHASE_REPLYING);
    *call = *rpc_of(ex)->put_aside;
    if (status == DECREE_ETIMEOUT_APPLIED) { /* its disk is full, so it may lack the login */
        rpc_fail(ex, DECREE_ENO_LEADER);
        return;
    }
    rpc_submit(ex);
}

/* Replaces the call by a linearizable read, once. Returns false if the call cannot wait: a stream
 * has forgotten its token, and reads such as Status must answer at once without a leader. */
static bool put_aside(struct exchange *ex)
{
    struct rpc *rpc = rpc_of(ex);

    if (rpc->put_aside != NULL || method_is_stream(rpc->method) ||
        (api_call_is_read(&rpc->call) && !store_has_leader(api_store(ex)))) {
        return false;
    }
    rpc->put_aside = arena_alloc(&ex->arena, sizeof(*rpc->put_aside));
    if (rpc->put_aside == NULL) {
        return false;
    }
    *rpc->put_aside = rpc->call;
    rpc->call = (struct store_call){.kind = STORE_AUTH_STATUS, .cb = on_caught_up};
    return true;
}

void rpc_submit(struct exchange *ex)
{
    int err = login_identify(ex, &rpc_of(ex)->call.by);

    if (err < 0 && !put_aside(ex)) {
        const bool may_be_new = err == DECREE_ECERT_REVOKED && !store_has_leader(api_store(ex));

        rpc_fail(ex, may_be_new ? DECREE_ENO_LEADER : err);
        return;
    }
    api_call_submit(ex, &rpc_of(ex)->call);
}

void rpc_call_decoded(struct exchange *ex, const struct arena *arena, size_t bytes)
{
    struct rpc *rpc = rpc_of(ex);

    rpc->call.cb = on_reply;
    rpc->call.part = on_part;
    rpc->call.bytes_max = rpc_bytes_max(ex);
    if (rpc->call.kind == STORE_TXN) {
        if (!rpc->call.txn_summary.is_known) {
            rpc->call.txn_summary = txn_request_summarize(&rpc->call.txn);
        }
        if (rpc->call.txn_summary.ops > rpc_ops_max(ex)) {
            rpc->call.txn_summary.status = DECREE_ETOO_MANY_OPS;
        }
        ex->memory.service = arena->used - MIN(arena->used, 8 * bytes + DECODE_BYTES_FREE);
        exchange_count(ex);
    }
    ex->intake.call_bytes = bytes;
    rpc->tries = 0;
    rpc_submit(ex);
}

void rpc_call_store(
    struct exchange *ex, const ProtobufCMessage *m, struct arena *arena, size_t bytes)
{
    struct store_call *call = &rpc_of(ex)->call;
    int r;

    *call = (struct store_call){0};
    r = decode_request(rpc_of(ex)->method->call, m, arena, call);
    r = r < 0 ? r : api_call_check_urls(ex, call);
    if (r < 0) {
        rpc_fail(ex, r);
    } else {
        rpc_call_decoded(ex, arena, bytes);
    }
}
