/* After a call of the store, the session waits until the tree has the revision of the answer. So a
 * client reads its own writes, and gets their events before their replies.
 *
 * If the outcome of a write is unknown, the connection closes. The client's next claim of its
 * session then fences this write off. */
#include "clock.h"
#include "grpc.h"
#include "log.h"
#include "zk_session_impl.h"

enum { RETRY_MS = 100 }; /* of a write that the store has not begun */

/* ZK_OK: ZooKeeper has no error for it, or the write may have been done. */
static enum zk_error error_of(const struct v3_reply *reply)
{
    switch (reply->grpc_code) {
    case GRPC_PERMISSION_DENIED:
        return ZK_NO_AUTH;
    case GRPC_INVALID_ARGUMENT:
    case GRPC_RESOURCE_EXHAUSTED:
        return reply->code == DECREE_ENO_SPACE ? ZK_SYSTEM_ERROR : ZK_BAD_ARGUMENTS;
    default:
        return ZK_OK;
    }
}

static void take_failure(struct zk_session *s, const struct v3_reply *reply)
{
    bool may_repeat = reply->outcome == V3_UNREACHABLE ? !reply->maybe_done
                                                       : reply->code == DECREE_ETOO_MANY_REQUESTS;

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
    struct zk_session *s = data;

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

void zk_call(struct zk_session *s, enum zk_phase next, const char *path, json_t *body_consume)
{
    enum v3_kind kind = next == SYNCING || next == RECHECKING ? V3_READ : V3_WRITE;

    s->phase = next;
    s->call = v3_post(s->server->client, kind, path, body_consume, on_answer, s);
}
