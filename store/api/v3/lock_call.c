/* Translates between the messages and store/lock, and pays for the operation. Until it first waits,
 * a call counts among its connection's calls in the store. Then it counts like a watch: otherwise
 * many waiters would keep out the Unlock and the keepalives of their own connection. */
#include "lock_call.h"

#include "audit.h"
#include "decode.h"
#include "election.pb-c.h"
#include "encode.h"
#include "intake.h"
#include "lock.pb-c.h"
#include "login.h"
#include "rpc_impl.h"

enum {
    USUAL_KEY_BYTES = 4 * WATCH_KEY_BYTES, /* an operation has four keys */
};

struct lock_call {
    struct exchange *ex;
    struct lock_op *op; /* owned; NULL after its end */
    bool waits;
    size_t long_key_bytes; /* counts in conn->room.keys */
};

/* ---- messages ---- */

static bool decode_leader(const V3electionpb__LeaderKey *leader, struct lock_request *r)
{
    if (leader != NULL) {
        r->key = decode_bytes(leader->key);
        r->revision = leader->rev;
        r->lease = leader->lease;
    }
    return leader != NULL;
}

/* Fills in the fields for r->verb. False: the field `leader` is missing. */
static bool decode(const void *m, struct lock_request *r)
{
    switch (r->verb) {
    case LOCK_LOCK:
        r->name = decode_bytes(((const V3lockpb__LockRequest *)m)->name);
        r->lease = ((const V3lockpb__LockRequest *)m)->lease;
        break;
    case LOCK_CAMPAIGN:
        r->name = decode_bytes(((const V3electionpb__CampaignRequest *)m)->name);
        r->lease = ((const V3electionpb__CampaignRequest *)m)->lease;
        r->value = decode_bytes(((const V3electionpb__CampaignRequest *)m)->value);
        break;
    case LOCK_UNLOCK:
        r->key = decode_bytes(((const V3lockpb__UnlockRequest *)m)->key);
        break;
    case LOCK_PROCLAIM:
        r->value = decode_bytes(((const V3electionpb__ProclaimRequest *)m)->value);
        return decode_leader(((const V3electionpb__ProclaimRequest *)m)->leader, r);
    case LOCK_RESIGN:
        return decode_leader(((const V3electionpb__ResignRequest *)m)->leader, r);
    case LOCK_LEADER:
    case LOCK_OBSERVE:
        r->name = decode_bytes(((const V3electionpb__LeaderRequest *)m)->name);
        break;
    }
    return true;
}

static void send_reply(void *data, const struct lock_reply *reply)
{
    struct exchange *ex = ((struct lock_call *)data)->ex;
    enum lock_verb verb = rpc_of(ex)->method->lock;
    struct pbw w;

    pbw_init_sharing(&w, 0, rpc_of(ex)->json);
    if (verb == LOCK_LOCK) {
        pbw_bytes(&w, 2, reply->kv.key);
    } else if (verb == LOCK_CAMPAIGN) {
        pbw_i64(&w, 4, reply->kv.lease);
        pbw_i64(&w, 3, reply->kv.create_revision);
        pbw_bytes(&w, 2, reply->kv.key);
        pbw_bytes(&w, 1, reply->name);
        pbw_message(&w, 2, 0);
    } else if (verb == LOCK_LEADER || verb == LOCK_OBSERVE) {
        encode_kvs(&w, 2, &reply->kv, 1);
    }
    encode_header(&w, &reply->header);
    rpc_send(ex, &w);
}

/* In etcd these services are clients of the store, and its errors lose their gRPC status. */
static void fail(struct exchange *ex, int code, struct bytes key)
{
    audit_refusal(ex, code, key, (struct bytes){0});
    rpc_end(ex, GRPC_UNKNOWN, err_text(code));
}

/* ---- the operation ---- */

static void on_done(void *data, int status, const struct lock_reply *reply)
{
    struct lock_call *c = data;

    c->op = NULL;
    if (status == 0) {
        send_reply(c, reply);
    } else if (status < 0) {
        fail(c->ex, status, reply->kv.key.len != 0 ? reply->kv.key : reply->name);
    } else if (status == LOCK_QUEUE_EMPTY) {
        rpc_end(c->ex, GRPC_UNKNOWN, "election: no leader");
    } else {
        rpc_end(c->ex, GRPC_UNKNOWN,
            rpc_of(c->ex)->method->lock == LOCK_LOCK ? "mutex: session is expired"
                                                     : "election: not leader");
    }
}

static void count_as_waiting(void *data, size_t key_bytes)
{
    struct lock_call *c = data;
    struct conn *conn = c->ex->conn;
    size_t more = key_bytes - MIN(key_bytes, (size_t)USUAL_KEY_BYTES);

    if (!c->waits) {
        c->waits = true;
        intake_call_ends(conn, c->ex->intake.call_bytes);
    }
    conn_hold(conn, &conn->room.keys, c->long_key_bytes, more);
    c->long_key_bytes = more;
    conn_mark_dirty(conn); /* conn_flush counts the keys, and submits queued requests */
}

/* An observer whose right is lost or unknown waits for service.rights_changed. */
static bool has_room(void *data)
{
    const struct lock_call *c = data;

    if (c->ex->out.bytes > WATCH_OUTPUT_LOW) {
        return false;
    }
    if (lock_call_check_rights(c) < 0) {
        exchange_recheck(c->ex);
        return false;
    }
    return true;
}

static void begin(struct exchange *ex)
{
    static const struct lock_callbacks callbacks = {
        .done = on_done, .waits = count_as_waiting, .leader = send_reply, .has_room = has_room};
    struct lock_request request = {
        .verb = rpc_of(ex)->method->lock, .value_memory = &ex->arena, .owner = ex->conn};
    struct requester by;
    int err = login_identify(ex, &by);
    struct lock_call *c;

    intake_set_phase(ex, PHASE_REPLYING);
    if (!decode(TAKE_PTR(rpc_of(ex)->request), &request)) {
        rpc_end(ex, GRPC_UNKNOWN, "\"leader\" field must be provided");
        return;
    }
    if (MAX(request.name.len, request.key.len) > KEY_BYTES_MAX) { /* before they are copied */
        rpc_fail(ex, DECREE_EKEY_TOO_LONG);
        return;
    }
    if (err < 0) {
        fail(ex, err, request.name);
        return;
    }
    request.user = by.user;
    c = rpc_of(ex)->lock = xcalloc(1, sizeof(*c));
    c->ex = ex;
    c->op = lock_op_start(v3_of(ex)->locks, &request, &callbacks, c);
    intake_call_begins(ex->conn, ex->intake.call_bytes);
    exchange_own(ex, sizeof(*c) + LOCK_OP_BYTES + USUAL_KEY_BYTES);
    ex->is_watch = request.verb == LOCK_OBSERVE;
    rpc_start_stream(ex);
}

static void on_caught_up(
    struct store_call *call, int status _unused_, const struct store_reply *reply _unused_)
{
    begin(rpc_exchange(call));
}

void lock_call_start(struct exchange *ex, ProtobufCMessage *m, size_t bytes)
{
    struct requester by;

    rpc_of(ex)->request = m;
    ex->intake.call_bytes = bytes;
    if (store_is_learner(api_store(ex))) {
        rpc_fail(ex, DECREE_ELEARNER);
    } else if (store_has_caught_up(api_store(ex)) && login_identify(ex, &by) == 0) {
        begin(ex);
    } else { /* the token may be newer than this member's users */
        rpc_of(ex)->call = (struct store_call){.kind = STORE_AUTH_STATUS, .cb = on_caught_up};
        api_call_submit(ex, &rpc_of(ex)->call);
    }
}

struct lock_call *lock_call_free(struct lock_call *c)
{
    if (c == NULL) {
        return NULL;
    }
    if (c->op != NULL) {
        (void)lock_op_cancel(c->op);
    }
    if (!c->waits) {
        intake_call_ends(c->ex->conn, c->ex->intake.call_bytes);
    }
    conn_hold(c->ex->conn, &c->ex->conn->room.keys, c->long_key_bytes, 0);
    free(c);
    return NULL;
}

void lock_call_drained(struct lock_call *c)
{
    if (c->op != NULL) {
        lock_op_resume(c->op);
    }
}

bool lock_call_waits(const struct lock_call *c)
{
    return c != NULL && c->waits;
}

int lock_call_check_rights(const struct lock_call *c)
{
    struct requester by;
    int err = login_identify(c->ex, &by); /* the certificate may be revoked */

    return err < 0 ? err : lock_op_check_rights(c->op);
}
