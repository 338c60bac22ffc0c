/* A request from its packet to its reply. A read is answered at once. A write is planned on the
 * tree and sent as a txn, again and again until its compares hold. The tree may be old, so the
 * error of a plan counts only after a call of the store has brought the tree up to date. */
#include "clock.h"
#include "zk_session_impl.h"

static void end_request(struct zk_session *s, enum zk_phase next)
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

void zk_serve_reply(struct zk_session *s, enum zk_phase next)
{
    size_t begin = zk_reply_begin(&s->conn.out, s->xid, &s->server->tree);

    zk_plan_put(&s->plan, s->awaited, &s->conn.out);
    zk_reply_end(&s->conn.out, begin, s->plan.error);
    zk_plan_deinit(&s->plan);
    zk_turn_end(&s->turn);
    end_request(s, next);
}

void zk_serve_begin(struct zk_session *s, struct bytes packet, uint64_t now_ms)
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
        zk_serve_reply(s, s->plan.error == ZK_UNIMPLEMENTED ? ENDING : READY);
    } else if (zk_is_write(r.op.code)) {
        s->phase = PLANNING;
    } else if (r.op.code == ZK_SYNC) {
        zk_put_bytes(&s->plan.fields, r.op.path);
        zk_call(s, SYNCING, "/kv/range", zk_feed_probe());
    } else if (r.op.code == ZK_CLOSE_SESSION) {
        zk_call(s, REVOKING, "/lease/revoke", zk_lease_id(&s->lease));
    } else {
        end_request(s, zk_read(&s->caller, &r, &s->conn.out) == ZK_AUTH_FAILED ? ENDING : READY);
    }
}

bool zk_serve_plan(struct zk_session *s, struct bytes packet)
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
        zk_call(s, WRITING, "/kv/txn", txn);
    } else if (s->is_synced) {
        zk_serve_reply(s, READY);
    } else {
        zk_turn_end(&s->turn);
        zk_call(s, RECHECKING, "/kv/range", zk_feed_probe());
    }
    return true;
}

void zk_serve_end_write(struct zk_session *s)
{
    if (s->has_succeeded || s->plan.error != ZK_OK) {
        s->server->counts.writes += s->has_succeeded;
        zk_serve_reply(s, READY);
    } else {
        s->server->counts.races_lost++;
        s->turn.races_lost++;
        s->phase = PLANNING;
    }
}
