/* A connection works on one request at a time, which stays in its input until the reply.
 *
 *     HELLO ──> GRANTING ──> CLAIMING ──> RENEWING ──> READY <──> SYNCING, REVOKING
 *       └───a session moves─────^                      │  ^
 *                                                      v  │
 *                                   RECHECKING <──> PLANNING <──> WRITING
 */
#include "zk_session.h"

#include <errno.h>

#include "clock.h"
#include "log.h"
#include "zk_acl.h"
#include "zk_report.h"
#include "zk_session_impl.h"

enum {
    OPENING_MS = 10 * 1000, /* from the connect to the session */
    STEP_MS = 10,           /* then other connections go first */
};

/* ---- steps ---- */

static bool take_packet(struct zk_session *s, uint64_t now_ms)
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
        zk_handshake_begin(s, packet);
    } else if (s->phase == READY) {
        zk_serve_begin(s, packet, now_ms);
    } else {
        return zk_serve_plan(s, packet);
    }
    return rc == 0;
}

/* Makes one transition. Returns false if the session must wait. */
static bool advance(struct zk_session *s, uint64_t now_ms)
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
        zk_handshake_claim(s);
        break;
    case CLAIMING:
        zk_handshake_end_claim(s);
        break;
    case RENEWING:
        if (s->lease.renewed_ms == 0 && !s->lease.has_expired) {
            return false;
        }
        zk_handshake_answer(s, !s->lease.has_expired);
        break;
    case SYNCING:
        zk_serve_reply(s, READY);
        break;
    case REVOKING:
        s->lease.has_expired = true;
        zk_serve_reply(s, ENDING);
        break;
    case RECHECKING:
        s->phase = PLANNING;
        break;
    case WRITING:
        zk_serve_end_write(s);
        break;
    case ENDING:
        return false;
    }
    return true;
}

/* A client must also leave a gateway that renews its lease, but gets no events. */
static uint64_t deadline_ms(const struct zk_session *s)
{
    uint64_t current_ms = MAX(zk_feed_current_ms(s->server->feed), s->opened_ms);

    return s->lease.renewed_ms == 0
        ? s->opened_ms + OPENING_MS
        : MIN(s->lease.renewed_ms, current_ms + V3_TIMEOUT_MS) + s->lease.timeout_ms;
}

static void close_if_over(struct zk_session *s, uint64_t now_ms)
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
    struct zk_session *s = container_of(c, struct zk_session, conn);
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
        s->server->is_member_slow |= zk_lease_is_overdue(&s->lease, now);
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

static void on_event(struct zk_watcher *watcher, const struct zk_notice *notice)
{
    struct zk_session *s = container_of(watcher, struct zk_session, caller.watcher);

    if (!zk_acl_allows(notice->acl, strbuf_bytes(&s->caller.logins), ZK_MAY_READ)) {
        return;
    }
    s->has_lost_events = s->has_lost_events || !zk_conn_has_room(&s->conn);
    if (!s->has_lost_events) {
        zk_event_put(&s->conn.out, notice->event, notice->path);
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
        struct zk_session *s = container_of(it, struct zk_session, by_id);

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
        zk_conn_wake(&list_entry(it, struct zk_session, awaiting_link)->conn);
    }
}

/* ---- life ---- */

static void on_open(struct zk_conn *c)
{
    struct zk_session *s = container_of(c, struct zk_session, conn);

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
    struct zk_session *s = container_of(c, struct zk_session, conn);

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
            connections_max, sizeof(struct zk_session), on_open, on_step, on_close});
}

void zk_sessions_stop(struct zk_server *z)
{
    zk_conns_stop(&z->conns);
    zk_watches_deinit(&z->watches);
    hmap_deinit(&z->sessions);
}
