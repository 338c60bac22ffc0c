/* A connection works on one request at a time, which stays in its input until the reply.
 *
 *     HELLO ──> GRANTING ──> CLAIMING ──> RENEWING ──> READY <──> SYNCING, REVOKING
 *       └───a session moves─────^                      │  ^
 *                                                      v  │
 *                                   RECHECKING <──> PLANNING <──> WRITING
 *
 * After each call of the store, the session waits until the tree has the revision of the answer. So
 * a client reads its own writes, and gets their events before their replies. The tree may be old,
 * so a plan's error counts only after such a call. If the outcome of a write is unknown, the
 * connection closes. The client's next claim then fences this write off. */
#include "zk_session.h"

#include <errno.h>

#include "clock.h"
#include "grpc.h"
#include "log.h"
#include "zk_lease.h"
#include "zk_plan.h"
#include "zk_report.h"

enum {
    OPENING_MS = 10 * 1000, /* from the connect to the session */
    RETRY_MS = 100,         /* of a write that the store has not begun */
    STEP_MS = 10,           /* then other connections go first */
};

enum phase {
    HELLO,
    GRANTING,
    CLAIMING,
    RENEWING,
    READY,
    SYNCING,
    REVOKING,
    PLANNING,
    RECHECKING,
    WRITING,
    ENDING, /* the last bytes are leaving */
};

struct session {
    struct zk_conn conn;
    struct zk_server *server;
    enum phase phase;
    struct zk_caller caller;
    struct zk_lease lease;
    struct hmap_node by_id; /* while caller.session is set */
    int64_t key_changed;    /* the newest revision of the session's key */
    struct zk_hello hello;  /* without its password */
    uint64_t opened_ms;
    bool has_lost_events;

    int32_t xid;
    uint64_t begun_ms; /* 0: between requests */
    struct zk_turn turn;
    struct zk_plan plan;
    bool is_synced; /* the tree has all writes from before this request */

    struct v3_request *call;
    bool has_succeeded; /* the last call, if it was a txn */
    int64_t awaited;    /* the revision of its answer */
    struct list awaiting_link;
    uint64_t resume_ms;
};

/* ---- calls of the store ---- */

/* ZK_OK: ZooKeeper has no error for it, or the write may have been done. */
static enum zk_error error_of(const struct v3_reply *reply)
{
    switch (reply->grpc_code) {
    case GRPC_PERMISSION_DENIED:
        return ZK_NO_AUTH;
    case GRPC_INVALID_ARGUMENT:
    case GRPC_RESOURCE_EXHAUSTED:
        return strstr(reply->error, err_text(DECREE_ENO_SPACE)) != NULL ? ZK_SYSTEM_ERROR
                                                                        : ZK_BAD_ARGUMENTS;
    default:
        return ZK_OK;
    }
}

static void take_failure(struct session *s, const struct v3_reply *reply)
{
    bool may_repeat = reply->outcome == V3_UNREACHABLE
        ? !reply->maybe_done
        : strstr(reply->error, err_text(DECREE_ETOO_MANY_REQUESTS)) != NULL;

    s->server->counts.store_failures++;
    if (s->phase == WRITING && may_repeat) {
        s->phase = PLANNING;
        s->resume_ms = clock_boot_ms() + RETRY_MS;
    } else if (s->phase == WRITING && error_of(reply) != ZK_OK) {
        log_warn("the store has refused a write: %s client=%s", reply->error, s->caller.address);
        s->plan.error = error_of(reply);
    } else {
        log_warn("closed a connection, since a call of the store has failed: %s client=%s",
            reply->error, s->caller.address);
        zk_conn_close(&s->conn);
    }
}

static void on_answer(void *data, const struct v3_reply *reply)
{
    struct session *s = data;

    s->call = NULL;
    s->has_succeeded = v3_bool(reply->body, "succeeded");
    zk_conn_wake(&s->conn);
    if (reply->outcome != V3_OK) {
        take_failure(s, reply);
    } else if (s->phase == GRANTING) {
        s->lease.id = (int64_t)v3_uint(reply->body, "ID");
    } else {
        s->is_synced = true;
        s->awaited = v3_revision(reply->body);
        if (json_object_get(reply->body, "responses") == NULL) { /* else its events are coming */
            zk_feed_want(s->server->feed, s->awaited);
        }
    }
}

static void call(struct session *s, enum phase next, const char *path, json_t *body_consume)
{
    enum v3_kind kind = next == SYNCING || next == RECHECKING ? V3_READ : V3_WRITE;

    s->phase = next;
    s->call = v3_post(s->server->client, kind, path, body_consume, on_answer, s);
}

/* ---- the handshake ---- */

static void claim(struct session *s)
{
    if (s->lease.id != 0) {
        s->caller.session = s->lease.id;
        hmap_insert(&s->server->sessions, &s->by_id, hmap_hash_u64((uint64_t)s->lease.id));
    }
    call(s, CLAIMING, "/kv/txn", zk_lease_claim(&s->lease, s->phase == GRANTING));
}

static void take_hello(struct session *s, struct bytes packet)
{
    const struct zk_server *z = s->server;

    if (!zk_hello_decode(packet, &s->hello)) {
        zk_conn_drop(&s->conn, "its first packet is no request for a session");
        return;
    }
    zk_conn_consume(&s->conn);
    s->conn.is_known = true;
    s->lease.id = s->hello.session;
    s->lease.timeout_ms =
        (uint64_t)MIN(MAX(s->hello.timeout_ms, z->timeout_min_ms), z->timeout_max_ms);
    if (s->hello.password.len == ZK_PASSWORD_BYTES) {
        memcpy(s->lease.password, s->hello.password.data, ZK_PASSWORD_BYTES);
    }
    if (zk_feed_trouble(z->feed) != NULL) {
        zk_conn_close(&s->conn); /* the client tries the next gateway */
    } else if (s->lease.id == 0) {
        call(s, GRANTING, "/lease/grant", zk_lease_grant(&s->lease));
    } else {
        claim(s);
    }
}

static void answer_hello(struct session *s, bool is_valid)
{
    const struct zk_lease *l = is_valid ? &s->lease : &(const struct zk_lease){0};
    struct strbuf *out = &s->conn.out;
    size_t gap = zk_put_gap(out);

    zk_put_int(out, 0);
    zk_put_int(out, (int32_t)l->timeout_ms);
    zk_put_long(out, l->id);
    zk_put_bytes(out, bytes_make(l->password, sizeof(l->password)));
    if (s->hello.has_read_only) {
        enc_u8(out, false);
    }
    zk_end_packet(out, gap);
    s->phase = is_valid ? READY : ENDING;
    s->lease.has_expired = !is_valid;
}

static void end_claim(struct session *s)
{
    if (!s->has_succeeded) {
        answer_hello(s, false);
    } else if (s->hello.zxid > s->awaited) {
        zk_conn_drop(&s->conn, "the client has seen a newer zxid than the store has; restart it");
    } else {
        s->lease.claimed = s->awaited;
        s->phase = RENEWING;
    }
}

/* ---- requests ---- */

static void end_request(struct session *s, enum phase next)
{
    struct zk_counts *n = &s->server->counts;
    uint64_t ms = s->phase == READY ? 0 : clock_boot_ms() - s->begun_ms;

    n->latency_min_ms = n->answered++ == 0 ? ms : MIN(n->latency_min_ms, ms);
    n->latency_max_ms = MAX(n->latency_max_ms, ms);
    n->latency_sum_ms += ms;
    n->outstanding--;
    s->begun_ms = 0;
    s->phase = next;
    s->conn.is_heard = true; /* a client with a long pipeline is not read meanwhile */
    zk_conn_consume(&s->conn);
}

static void reply_with_plan(struct session *s, enum phase next)
{
    size_t begin = zk_reply_begin(&s->conn.out, s->xid, &s->server->tree);

    zk_plan_put(&s->plan, s->awaited, &s->conn.out);
    zk_reply_end(&s->conn.out, begin, s->plan.error);
    zk_plan_deinit(&s->plan);
    zk_turn_end(&s->turn);
    end_request(s, next);
}

static void begin_request(struct session *s, struct bytes packet, uint64_t now_ms)
{
    struct zk_request r;

    s->plan.error = zk_request_decode(packet, &r);
    s->xid = r.xid;
    s->begun_ms = now_ms;
    s->is_synced = false;
    s->server->counts.received++;
    s->server->counts.outstanding++;
    if (s->plan.error == ZK_MALFORMED) {
        zk_conn_drop(&s->conn, "a request is malformed");
    } else if (s->plan.error != ZK_OK) {
        reply_with_plan(s, s->plan.error == ZK_UNIMPLEMENTED ? ENDING : READY);
    } else if (zk_is_write(r.op.code)) {
        s->phase = PLANNING;
    } else if (r.op.code == ZK_SYNC) {
        zk_put_bytes(&s->plan.fields, r.op.path);
        call(s, SYNCING, "/kv/range", zk_feed_probe());
    } else if (r.op.code == ZK_CLOSE_SESSION) {
        call(s, REVOKING, "/lease/revoke", zk_lease_id(&s->lease));
    } else {
        end_request(s, zk_read(&s->caller, &r, &s->conn.out) == ZK_AUTH_FAILED ? ENDING : READY);
    }
}

/* Returns false while the write waits for its turn. */
static bool plan_write(struct session *s, struct bytes packet)
{
    struct zk_request r;

    (void)zk_request_decode(packet, &r);
    if (!zk_turn_take(&s->server->turns, &s->turn, zk_plan_contended_path(&r))) {
        return false;
    }
    zk_plan_deinit(&s->plan);
    s->plan = zk_plan_make(&s->caller, &r, (int64_t)clock_wall_ms());
    if (s->plan.txn != NULL) {
        json_t *txn = TAKE_PTR(s->plan.txn);

        (void)json_array_append_new(json_object_get(txn, "compare"), zk_lease_fence(&s->lease));
        if (zk_turn_is_starving(&s->turn)) {
            json_t *put = v3_put_operation(BYTES_LITERAL(ZK_YIELD), zk_plan_contended_path(&r), 0);

            (void)json_object_set_new(txn, "failure", json_pack("[o]", put));
        }
        call(s, WRITING, "/kv/txn", txn);
    } else if (s->is_synced) {
        reply_with_plan(s, READY);
    } else {
        zk_turn_end(&s->turn);
        call(s, RECHECKING, "/kv/range", zk_feed_probe());
    }
    return true;
}

static void end_write(struct session *s)
{
    if (s->has_succeeded || s->plan.error != ZK_OK) {
        s->server->counts.writes += s->has_succeeded;
        reply_with_plan(s, READY);
    } else {
        s->server->counts.races_lost++;
        s->turn.races_lost++;
        s->phase = PLANNING;
    }
}

/* ---- steps ---- */

static bool take_packet(struct session *s, uint64_t now_ms)
{
    struct bytes packet = {0};
    int rc = zk_conn_peek(&s->conn, &packet);

    if (rc == -EAGAIN) {
        s->phase = s->conn.has_eof ? ENDING : s->phase;
    } else if (rc < 0 && s->phase == HELLO && zk_report_word(s->server, packet, &s->conn.out)) {
        s->phase = ENDING;
    } else if (rc < 0) {
        zk_conn_drop(&s->conn, "a packet has 1 MiB or more, or is of another protocol such as TLS");
    } else if (s->phase == HELLO) {
        take_hello(s, packet);
    } else if (s->phase == READY) {
        begin_request(s, packet, now_ms);
    } else {
        return plan_write(s, packet);
    }
    return rc == 0;
}

/* Makes one transition. Returns false if the session must wait. */
static bool advance(struct session *s, uint64_t now_ms)
{
    if (s->conn.is_closed || s->call != NULL || now_ms < s->resume_ms) {
        return false;
    }
    if (s->server->tree.revision < s->awaited) {
        list_del(&s->awaiting_link);
        list_add_tail(&s->server->awaiting, &s->awaiting_link);
        return false;
    }
    switch (s->phase) {
    case HELLO:
    case PLANNING:
        return take_packet(s, now_ms);
    case READY:
        return s->conn.out.len < ZK_OUTPUT_BYTES_HIGH && take_packet(s, now_ms);
    case GRANTING:
        claim(s);
        break;
    case CLAIMING:
        end_claim(s);
        break;
    case RENEWING:
        if (s->lease.renewed_ms == 0 && !s->lease.has_expired) {
            return false;
        }
        answer_hello(s, !s->lease.has_expired);
        break;
    case SYNCING:
        reply_with_plan(s, READY);
        break;
    case REVOKING:
        s->lease.has_expired = true;
        reply_with_plan(s, ENDING);
        break;
    case RECHECKING:
        s->phase = PLANNING;
        break;
    case WRITING:
        end_write(s);
        break;
    case ENDING:
        return false;
    }
    return true;
}

/* A client must also leave a gateway that renews its lease, but gets no events. */
static uint64_t deadline_ms(const struct session *s)
{
    uint64_t current_ms = MAX(zk_feed_current_ms(s->server->feed), s->opened_ms);

    return s->lease.renewed_ms == 0
        ? s->opened_ms + OPENING_MS
        : MIN(s->lease.renewed_ms, current_ms + V3_TIMEOUT_MS) + s->lease.timeout_ms;
}

static void close_if_over(struct session *s, uint64_t now_ms)
{
    bool is_serving = s->phase >= READY && s->phase != REVOKING && s->phase != ENDING;

    if (s->has_lost_events) {
        zk_conn_drop(&s->conn, "there is no room for its unread events");
    } else if (is_serving && (s->lease.has_expired || s->key_changed > s->lease.claimed)) {
        zk_conn_close(&s->conn); /* the session has ended or moved */
    } else if (now_ms >= deadline_ms(s)) {
        log_info("closed a connection, since the client or the store was silent for too long "
                 "client=%s session=%" PRIx64,
            s->caller.address, (uint64_t)s->lease.id);
        s->server->counts.timeouts++;
        zk_conn_close(&s->conn);
    }
}

static void on_step(struct zk_conn *c)
{
    struct session *s = container_of(c, struct session, conn);
    uint64_t now = clock_boot_ms();
    uint64_t end = now + STEP_MS;
    bool is_leased;

    close_if_over(s, now);
    while (now < end && advance(s, now)) {
        now = clock_boot_ms();
    }
    if (now >= end) {
        zk_conn_wake(c);
    }
    is_leased = s->lease.claimed != 0 && !s->lease.has_expired;
    if (is_leased && !c->is_closed) {
        zk_lease_tend(&s->lease, s->server->client, now);
    }
    if (!is_leased || zk_lease_is_fresh(&s->lease, now)) {
        zk_conn_flush(c);
    }
    if (s->phase == ENDING && c->out.len + c->writing.len == 0) {
        zk_conn_close(c);
    }
    c->owner_bytes = s->caller.watcher.bytes;
}

/* ---- news from the feed ---- */

static void on_event(struct zk_watcher *watcher, enum zk_event event, struct bytes path)
{
    struct session *s = container_of(watcher, struct session, caller.watcher);

    s->has_lost_events = s->has_lost_events || !zk_conn_has_room(&s->conn);
    if (!s->has_lost_events) {
        zk_event_put(&s->conn.out, event, path);
        s->server->counts.events++;
    }
    zk_conn_wake(&s->conn);
}

void zk_sessions_take_marker(struct zk_server *z, const struct zk_kv *kv)
{
    int64_t id = zk_lease_of_key(kv->key);

    if (bytes_is(kv->key, ZK_YIELD)) {
        zk_turns_pause(&z->turns, kv->value);
    }
    for (struct hmap_node *it = hmap_first(&z->sessions, hmap_hash_u64((uint64_t)id)); it != NULL;
         it = hmap_next_same(it)) {
        struct session *s = container_of(it, struct session, by_id);

        if (s->lease.id == id) {
            s->key_changed = kv->mod_revision;
            zk_conn_wake(&s->conn);
        }
    }
}

void zk_sessions_wake_awaiting(struct zk_server *z)
{
    list_for_each_safe (it, &z->awaiting) {
        list_del(it);
        zk_conn_wake(&list_entry(it, struct session, awaiting_link)->conn);
    }
}

/* ---- life ---- */

static void on_open(struct zk_conn *c)
{
    struct session *s = container_of(c, struct session, conn);

    s->server = container_of(c->all, struct zk_server, conns);
    s->caller.tree = &s->server->tree;
    s->caller.watches = &s->server->watches;
    s->lease.conn = s->turn.conn = c;
    s->opened_ms = clock_boot_ms();
    list_init(&s->caller.watcher.watches);
    list_init(&s->awaiting_link);
    (void)zk_conn_address(c, s->caller.address, sizeof(s->caller.address));
}

static void on_close(struct zk_conn *c)
{
    struct session *s = container_of(c, struct session, conn);

    if (s->caller.session != 0) {
        hmap_remove(&s->server->sessions, &s->by_id);
    }
    s->server->counts.outstanding -= s->begun_ms != 0;
    v3_cancel(s->call);
    v3_cancel(s->lease.renewal);
    list_del(&s->awaiting_link);
    zk_turn_end(&s->turn);
    zk_plan_deinit(&s->plan);
    zk_watch_remove_all(&s->server->watches, &s->caller.watcher);
    strbuf_deinit(&s->caller.logins);
}

void zk_sessions_start(struct zk_server *z, uv_loop_t *loop, const struct gateway_sockets *sockets,
    size_t connections_max)
{
    list_init(&z->awaiting);
    zk_turns_init(&z->turns);
    z->watches.notify = on_event;
    zk_conns_start(&z->conns, loop, sockets,
        &(struct zk_conns_spec){
            connections_max, sizeof(struct session), on_open, on_step, on_close});
}

void zk_sessions_stop(struct zk_server *z)
{
    zk_conns_stop(&z->conns);
    zk_watches_deinit(&z->watches);
    hmap_deinit(&z->sessions);
}
