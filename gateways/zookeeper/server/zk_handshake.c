/* A new session gets a lease. Then each connection claims its session by a put of the session's
 * key, which makes the gateway of the previous connection close that connection.
 *
 * The zxid is checked after the claim. So a client that comes from a real ZooKeeper learns that its
 * session has expired, and does not try for ever. */
#include "zk_session_impl.h"

void zk_handshake_claim(struct zk_session *s)
{
    if (s->lease.id != 0) {
        s->caller.session = s->lease.id;
        hmap_insert(&s->server->sessions, &s->by_id, hmap_hash_u64((uint64_t)s->lease.id));
    }
    zk_call(s, CLAIMING, "/kv/txn", zk_lease_claim(&s->lease, s->phase == GRANTING));
}

void zk_handshake_begin(struct zk_session *s, struct bytes packet)
{
    const struct zk_server *z = s->server;

    if (!zk_hello_decode(packet, &s->hello)) {
        zk_conn_drop(&s->conn, "its first packet is not a request for a session");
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
        zk_call(s, GRANTING, "/lease/grant", zk_lease_grant(&s->lease));
    } else {
        zk_handshake_claim(s);
    }
}

void zk_handshake_answer(struct zk_session *s, bool is_valid)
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

void zk_handshake_end_claim(struct zk_session *s)
{
    if (!s->has_succeeded) {
        zk_handshake_answer(s, false);
    } else if (s->hello.zxid > s->awaited) {
        zk_conn_drop(&s->conn, "the client has seen a newer zxid than the store has; restart it");
    } else {
        s->lease.claimed = s->awaited;
        s->phase = RENEWING;
    }
}
