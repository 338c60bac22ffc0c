/* A session begins with the client's first bytes. From then on its memory counts in the budget of
 * streams (budget.h). */
#include "conn_tls.h"

#include <errno.h>
#include <string.h>

#include "conn_socket.h"
#include "handshake.h"
#include "http_server.h"

enum { RECORD_BYTES = 16 * 1024 /* the largest record of TLS */ };

struct conn_tls {
    struct http_server *server;
    struct conn *conn;           /* NULL: freed during a step */
    struct tls_session *session; /* owned; NULL before the first bytes */
    struct strbuf wire;          /* for the socket */
    size_t sent;                 /* of wire */
    bool ready;                  /* the handshake is complete */
    bool is_in_step;             /* the worker has the session */
    bool ended;
    size_t counted;            /* in BUDGET_STREAMS */
    struct deadline expiry;    /* of the client's certificate */
    struct list unchecked;     /* in server->certificates */
    struct budget_owner owner; /* of the connection, at the begin of the step */
    uint64_t step_begin_ns;
};

static void on_expiry(struct deadline *d);

struct conn_tls *conn_tls_new(struct conn *c)
{
    struct conn_tls *t = xcalloc(1, sizeof(*t));

    t->server = c->server;
    t->conn = c;
    list_init(&t->unchecked);
    deadline_init(&t->expiry, on_expiry);
    return t;
}

static void set_counted(struct conn_tls *t, size_t bytes)
{
    budget_resize(t->server->budgets, t->conn->budget_id, BUDGET_STREAMS, t->counted, bytes);
    t->counted = bytes;
}

struct conn_tls *conn_tls_free(struct conn_tls *t)
{
    if (t != NULL && t->conn != NULL) {
        set_counted(t, 0);
        deadline_drop(&t->expiry);
        list_del(&t->unchecked);
        t->conn = NULL;
    }
    if (t != NULL && !t->is_in_step) {
        tls_session_free(t->session);
        strbuf_deinit(&t->wire);
        free(t);
    }
    return NULL;
}

/* ---- certificates of clients ---- */

/* Logs the reason if the certificate is no longer valid. */
static bool check_certificate(const struct conn_tls *t)
{
    bool ok = tls_session_recheck(t->session, t->server->config.tls);

    if (!ok) {
        log_warn("ends a connection: the client's certificate has expired or is revoked, or its CA "
                 "has changed peer=%s",
            t->conn->peer);
    }
    return ok;
}

/* Timers of a day at most, since the host's clock may be set. */
static void await_expiry(struct conn_tls *t)
{
    const uint64_t day_s = 24 * 60 * 60;
    uint64_t left_s = tls_session_expires_s(t->session);

    if (left_s != UINT64_MAX) {
        deadline_set(&t->server->deadlines, &t->expiry, (MIN(left_s, day_s) + 1) * UINT64_C(1000));
    }
}

static void on_expiry(struct deadline *d)
{
    struct conn_tls *t = container_of(d, struct conn_tls, expiry);

    if (check_certificate(t)) {
        await_expiry(t);
    } else {
        conn_close(t->conn);
    }
}

void conn_tls_recheck(struct list *unchecked)
{
    struct conn_tls *t = list_entry(unchecked, struct conn_tls, unchecked);

    if (!check_certificate(t)) {
        conn_close(t->conn);
    }
}

void conn_tls_recheck_all(struct http_server *server)
{
    list_for_each (it, &server->conns) {
        struct conn_tls *t = list_entry(it, struct conn, link)->tls;

        if (t != NULL && t->ready) {
            job_list_add(&server->certificates, &t->unchecked);
        }
    }
}

/* ---- reading ---- */

bool conn_tls_understands(const struct conn_tls *t, struct bytes received)
{
    return t->session != NULL || received.data[0] == TLS_FIRST_BYTE;
}

bool conn_tls_is_ready(const struct conn_tls *t)
{
    return t->ready;
}

bool conn_tls_wants_input(const struct conn_tls *t)
{
    return !t->is_in_step;
}

static void log_refusal(const struct conn_tls *t, int rc, const struct err *e)
{
    if (rc == -EPROTO) {
        log_warn("ends a TLS connection: %s peer=%s", e->text, t->conn->peer);
    }
}

static void end_step(struct conn_tls *t, const struct handshake_step *step)
{
    int rc = step->status;

    log_refusal(t, rc, &step->err);
    if (rc == -EPROTO && tls_session_is_distrusted(t->session)) {
        ca_refusals_add(&t->server->ca_refusals, t->conn->peer, uv_now(t->server->loop));
    }
    if (rc != -EPROTO && tls_session_is_ready(t->session)) {
        t->ready = true;
        if (step->plain.len == 0) {
            conn_socket_acknowledge(t->conn);
        }
        conn_renew_deadline(t->conn);
        t->server->config.hooks->tls_peer(t->conn, t->session);
        set_counted(t, TLS_SESSION_BYTES + tls_session_chain_bytes(t->session));
        await_expiry(t);
        rc = check_certificate(t) ? rc : -EPROTO; /* files may have changed meanwhile */
    }
    conn_end_handshake_step(
        t->conn, rc, rc != -EPROTO ? strbuf_bytes(&step->plain) : (struct bytes){0});
}

static bool has_owner(struct list *link, const void *owner)
{
    const struct conn *c = list_entry(link, struct conn, turn);

    return memcmp(budget_owner(c->server->budgets, c->budget_id), owner,
               sizeof(struct budget_owner)) == 0;
}

static void on_step(struct handshake_step *step, void *data)
{
    struct conn_tls *t = data;
    struct http_server *server = t->server;

    t->is_in_step = false;
    handshake_queue_end_step(
        &server->handshakes, uv_hrtime() - t->step_begin_ns, has_owner, &t->owner);
    job_start(&server->jobs, &server->next_handshake);
    if (t->conn == NULL) {
        conn_tls_free(t);
    } else if (t->conn->state == CONN_SNIFFING) {
        end_step(t, step);
    }
    handshake_step_free(step);
    http_server_unref(server); /* may free the server */
}

static void begin_step(struct conn_tls *t, struct bytes received)
{
    decree_assert(!t->server->handshakes.is_working);
    if (t->session == NULL) {
        t->session = tls_session_new(t->server->config.tls, NULL);
        set_counted(t, TLS_HANDSHAKE_BYTES);
    }
    t->is_in_step = t->server->handshakes.is_working = true;
    t->owner = *budget_owner(t->server->budgets, t->conn->budget_id);
    t->step_begin_ns = uv_hrtime();
    http_server_ref(t->server);
    handshake_step_start(handshake_step_new(t->session, received), t->server->loop, on_step, t);
}

int conn_tls_receive(struct conn_tls *t, struct bytes received, struct bytes *ret_plain)
{
    struct strbuf *plain = &t->server->plain;
    _cleanup_err_ struct err e = {0};
    int rc;

    *ret_plain = (struct bytes){0};
    if (!t->ready) {
        begin_step(t, received);
        return 0;
    }
    strbuf_clear(plain);
    rc = tls_session_feed(t->session, received, plain, &e);
    log_refusal(t, rc, &e);
    if (rc != -EPROTO) {
        *ret_plain = strbuf_bytes(plain);
    }
    return rc;
}

/* ---- writing ---- */

void conn_tls_encrypt(struct conn_tls *t)
{
    struct segq *out = &t->conn->out;
    uint8_t record[RECORD_BYTES];

    if (t->session == NULL || t->is_in_step || t->wire.len > 0) {
        return;
    }
    for (size_t n = 0; out->bytes > 0 && n < WRITE_CHUNK_BYTES;) {
        struct bytes next = segq_front(out, record, sizeof(record));

        tls_session_write(t->session, next);
        n += next.len;
        segq_consume(out, next.len);
    }
    tls_session_take(t->session, &t->wire);
    if (tls_session_is_broken(t->session)) {
        conn_finish(t->conn);
    }
}

struct bytes conn_tls_output(const struct conn_tls *t)
{
    return bytes_make(t->wire.data + t->sent, t->wire.len - t->sent);
}

void conn_tls_sent(struct conn_tls *t, size_t n)
{
    t->sent += n;
    decree_assert(t->sent <= t->wire.len);
    if (t->sent == t->wire.len) {
        strbuf_deinit(&t->wire);
        t->sent = 0;
    }
}

bool conn_tls_end(struct conn_tls *t)
{
    if (t->ended || !t->ready) {
        return false;
    }
    t->ended = true;
    tls_session_end(t->session);
    return true;
}

size_t conn_tls_waiting(const struct conn_tls *t)
{
    return t->wire.cap;
}
