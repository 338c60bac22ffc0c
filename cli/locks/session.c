/* Renewals go round in a circle: timer, keepalive, look at the key, timer. They have a client of
 * their own with a short time limit, so that several members can be asked before the deadline. */
#include "session.h"

#include "clock.h"

enum {
    RENEW_MS_MAX = 5000,     /* a long lease has nearly its whole TTL left when the process ends */
    ELECTION_WAIT_MS = 5000, /* for grant and revoke, which can fail without harm */
};

struct session {
    struct rpc *rpc;
    struct v3_client *client; /* owned */
    uv_timer_t timer;
    int64_t lease;
    char *key; /* owned; or NULL */
    uint64_t ttl_ms;
    uint64_t sent_ms; /* of the latest renewal */
    uint64_t deadline_ms;
    struct err trouble;
};

static json_t *lease_request(int64_t lease)
{
    return json_pack("{s:o}", "ID", v3_from_int(lease));
}

/* ---- renewals ---- */

static void on_timer(uv_timer_t *timer);

static void extend(struct session *s)
{
    s->deadline_ms = s->sent_ms + s->ttl_ms * 3 / 5;
    err_clear(&s->trouble);
}

static void schedule(struct session *s)
{
    uint64_t due_ms = s->sent_ms + MIN(s->ttl_ms / 6, (uint64_t)RENEW_MS_MAX);
    uint64_t now_ms = clock_boot_ms();

    (void)uv_timer_start(&s->timer, on_timer, due_ms > now_ms ? due_ms - now_ms : 0, 0);
}

static void lose(struct session *s, const char *why)
{
    s->deadline_ms = 0;
    err_set(&s->trouble, SESSION_LOST, "%s", why);
}

static void on_key(void *data, const struct v3_reply *reply)
{
    if (reply->outcome == V3_OK && v3_int(reply->body, "count") == 0) {
        lose(data, "its key was deleted");
    } else {
        schedule(data);
    }
}

static void on_renewed(void *data, const struct v3_reply *reply)
{
    struct session *s = data;
    const json_t *result = json_object_get(reply->body, "result");

    if (result == NULL) {
        err_set(&s->trouble, SESSION_LOST, "the lease was not renewed in time: %s",
            reply->outcome != V3_OK ? reply->reason : "the store answers with an error");
        (void)uv_timer_start(&s->timer, on_timer, SESSION_RETRY_MS, 0);
        return;
    }
    if (v3_int(result, "TTL") <= 0) {
        lose(s, "the lease has expired or was revoked");
        return;
    }
    extend(s);
    if (s->key == NULL) {
        schedule(s);
    } else {
        (void)v3_post(s->client, V3_READ, "/kv/range",
            json_pack("{s:o}", "key", v3_from_bytes(bytes_str(s->key))), on_key, s);
    }
}

static void on_timer(uv_timer_t *timer)
{
    struct session *s = timer->data;

    s->sent_ms = clock_boot_ms();
    (void)v3_post(s->client, V3_READ, "/lease/keepalive", lease_request(s->lease), on_renewed, s);
}

/* ---- calls ---- */

static bool is_refusal(int outcome, const struct err *e, int code)
{
    return outcome == V3_REFUSED && e->cause == code;
}

bool session_may_retry(int outcome, const struct err *e)
{
    return outcome == V3_UNREACHABLE || is_refusal(outcome, e, DECREE_EAUTH_OLD_REVISION);
}

static int insist(struct rpc *rpc, uint64_t limit_ms, const char *path, json_t *request_consume,
    json_t **ret, struct err *reterr)
{
    json_auto_t *request = request_consume;
    const enum v3_kind kind = v3_is_read(path, request) ? V3_READ : V3_HARMLESS;
    uint64_t until_ms = clock_boot_ms() + limit_ms;

    for (bool is_first = true;; is_first = false) {
        int r = rpc_call(rpc, kind, path, json_incref(request), ret, reterr);

        if (r == RPC_INTERRUPTED) {
            /* A signal must not prevent the release. Only writes wait in spite of it. */
            r = rpc_call(rpc, V3_WRITE, path, json_incref(request), ret, reterr);
        }
        /* A single hanging member can use up the whole limit. */
        if (!session_may_retry(r, reterr) || (!is_first && clock_boot_ms() >= until_ms)) {
            return r;
        }
        if (rpc_idle(rpc, SESSION_RETRY_MS) != 0) {
            return RPC_INTERRUPTED;
        }
    }
}

int session_call(
    struct session *s, const char *path, json_t *request_consume, json_t **ret, struct err *reterr)
{
    return insist(s->rpc, s->ttl_ms, path, request_consume, ret, reterr);
}

/* ---- the session ---- */

int session_open(
    struct rpc *rpc, uint64_t ttl_ms, int64_t id, struct session **ret, struct err *reterr)
{
    uint64_t sent_ms = clock_boot_ms();
    json_auto_t *reply = NULL;
    const json_t *lease;
    struct session *s;
    int r;

    if (id != 0) {
        r = insist(rpc, ELECTION_WAIT_MS, "/lease/keepalive", lease_request(id), &reply, reterr);
        lease = json_object_get(reply, "result");
    } else {
        r = insist(rpc, ELECTION_WAIT_MS, "/lease/grant",
            json_pack("{s:o}", "TTL", v3_from_uint((ttl_ms + 999) / 1000)), &reply, reterr);
        lease = reply;
    }
    if (id == 0 && is_refusal(r, reterr, DECREE_EPERMISSION_DENIED)) {
        err_prefix(reterr, "no lease (with an agent's login, --ttl is at most 10m)");
        reterr->cause = 0; /* no permission for the lock would help */
    }
    if (r != 0) {
        return r;
    }
    if (v3_int(lease, "TTL") <= 0) {
        return err_set(reterr, SESSION_LOST, "the lease has just ended; try again");
    }
    s = xcalloc(1, sizeof(*s));
    *s = (struct session){.rpc = rpc,
        .lease = v3_int(lease, "ID"),
        .ttl_ms = v3_uint(lease, "TTL") * 1000,
        .sent_ms = sent_ms};
    s->client = rpc_new_client(rpc, MIN(s->ttl_ms / 6, (uint64_t)V3_TIMEOUT_MS / 2));
    (void)uv_timer_init(rpc_loop(rpc), &s->timer);
    s->timer.data = s;
    extend(s);
    schedule(s);
    *ret = s;
    return 0;
}

int session_revoke(struct session *s, struct err *reterr)
{
    int r =
        insist(s->rpc, ELECTION_WAIT_MS, "/lease/revoke", lease_request(s->lease), NULL, reterr);

    return is_refusal(r, reterr, DECREE_ELEASE_NOT_FOUND) ? 0 : r;
}

static void on_closed(uv_handle_t *timer)
{
    free(timer->data);
}

struct session *session_free(struct session *s)
{
    if (s != NULL) {
        v3_client_free(s->client);
        err_clear(&s->trouble);
        free(s->key);
        uv_close((uv_handle_t *)&s->timer, on_closed);
    }
    return NULL;
}

int64_t session_lease(const struct session *s)
{
    return s->lease;
}

void session_require_key(struct session *s, const char *key)
{
    decree_assert(s->key == NULL);
    s->key = xstrdup(key);
}

const char *session_trouble(const struct session *s)
{
    return s->trouble.text != NULL ? s->trouble.text : "the lease was not renewed in time";
}

uint64_t session_deadline_ms(const struct session *s)
{
    return s->deadline_ms;
}

uint64_t session_grace_ms(const struct session *s)
{
    return s->ttl_ms / 5;
}
