/* The life of a connection:
 *
 *     RESOLVING --address--> CONNECTING --connected--> OPEN --> CLOSING --handles closed--> freed
 *
 * Every end leads through CLOSING, once. A lookup or a write in progress keeps the object until its
 * callback has run. With TLS, OPEN begins with the handshake, and each write is encrypted when it
 * begins. Accepted connections wait in a queue for each step of their handshake. */
#include "peer_conn.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>

#include "handshake.h"
#include "log.h"

enum {
    READ_BYTES = 64 << 10,
    /* libuv reads again while its reads fill the buffer. Megabytes of small calls would take long.
     */
    READS_NS = 300 * 1000,
    /* Given to libuv at a time. Its report comes in the next iteration at the earliest. */
    WRITE_BYTES = 96 << 10,
    /* The kernel goes on sending for a dead process, whose followers would wait meanwhile. */
    UNSENT_BYTES = 128 << 10,
    KEEPALIVE_S = 15,
    /* If sent data is not acknowledged for so long, the other end is gone. Two default election
       timeouts. */
    USER_TIMEOUT_MS = 5000,
    FINISH_MS = 1000,
};

enum conn_state { CONN_RESOLVING, CONN_CONNECTING, CONN_OPEN, CONN_CLOSING };

struct peer_conn {
    enum conn_state state;
    const struct peer_conn_ops *ops;
    void *data;
    uv_tcp_t tcp;
    uv_timer_t timer;
    const char *timeout_text;
    uv_getaddrinfo_t lookup;
    uv_connect_t connect;
    char *host; /* owned; dialled, or the source of an accepted connection */
    bool is_dialled, is_tls;
    const struct peer_tls *tls;  /* of a dialled connection */
    struct tls_session *session; /* owned; NULL: plain TCP */
    struct strbuf plain;         /* decrypted bytes, during a read */
    struct handshake_step *step; /* owned; waits or runs, and has the session */
    struct list in_line;         /* in count->handshakes while the step waits */
    unsigned holds;              /* two handles, and a lookup or a step in progress */
    bool paused, finishing, detached, aborted;
    struct buf **queue; /* owned references; not written yet */
    size_t n_queue, queue_cap;
    size_t queued_bytes;  /* with writing_bytes */
    size_t writing_bytes; /* in writes without a report */
    uint64_t sent_bytes;
    struct peer_conn_count *count;
    char *read_buf;         /* READ_BYTES, owned */
    uint64_t full_since_ns; /* the first of the full reads in a row; 0: none */
};

/* ---- the end ---- */

void peer_conn_count_release(struct peer_conn_count *count)
{
    if (--count->n == 0 && count->on_zero != NULL) {
        count->on_zero(count->data);
    }
}

static void release(struct peer_conn *c)
{
    struct peer_conn_count *count = c->count;

    decree_assert(c->holds > 0);
    if (--c->holds > 0) {
        return;
    }
    for (size_t i = 0; i < c->n_queue; i++) {
        buf_unref(c->queue[i]);
    }
    free(c->queue);
    free(c->read_buf);
    free(c->host);
    handshake_step_free(c->step);
    tls_session_free(c->session);
    strbuf_deinit(&c->plain);
    free(c);
    peer_conn_count_release(count);
}

static void conn_on_handle_closed(uv_handle_t *h)
{
    release(h->data);
}

static void begin_close(struct peer_conn *c)
{
    if (c->state == CONN_RESOLVING) {
        (void)uv_cancel((uv_req_t *)&c->lookup);
    }
    c->state = CONN_CLOSING;
    list_del(&c->in_line);
    uv_close((uv_handle_t *)&c->tcp, conn_on_handle_closed);
    uv_close((uv_handle_t *)&c->timer, conn_on_handle_closed);
}

void peer_conn_close(struct peer_conn *c)
{
    c->detached = true;
    if (c->state != CONN_CLOSING) {
        begin_close(c);
    }
}

static void fail(struct peer_conn *c, const char *why)
{
    if (c->state == CONN_CLOSING) {
        return;
    }
    begin_close(c);
    if (!c->detached) {
        c->detached = true;
        c->ops->down(c->data, why);
    }
}

static void conn_on_timeout(uv_timer_t *timer)
{
    struct peer_conn *c = timer->data;

    fail(c, c->timeout_text);
}

void peer_conn_deadline(struct peer_conn *c, unsigned ms, const char *why)
{
    if (c->state == CONN_CLOSING || c->aborted) {
        return;
    }
    if (ms == 0) {
        (void)uv_timer_stop(&c->timer);
    } else {
        c->timeout_text = why;
        (void)uv_timer_start(&c->timer, conn_on_timeout, ms, 0);
    }
}

void peer_conn_abort(struct peer_conn *c, const char *why)
{
    peer_conn_pause(c);
    peer_conn_deadline(c, 1, why);
    c->aborted = true;
}

void peer_conn_finish(struct peer_conn *c)
{
    c->detached = true;
    if (c->state != CONN_OPEN || c->queued_bytes == 0) {
        peer_conn_close(c);
        return;
    }
    c->finishing = true;
    peer_conn_pause(c);
    peer_conn_deadline(c, FINISH_MS, "");
    peer_conn_flush(c);
}

/* ---- reading ---- */

/* rc, plain and e are the results of tls_session_feed. */
static void take_decrypted(
    struct peer_conn *c, bool was_ready, int rc, struct bytes plain, const struct err *e)
{
    /* On a lossy link a single TLS record can take a second. Its parts are signs of life too. */
    const bool has_news = plain.len > 0 || (was_ready && !c->is_dialled);

    if (!was_ready) {
        peer_conn_flush(c); /* the next message of the handshake, or an alert */
    }
    if (rc == 0 && !was_ready && c->is_dialled && tls_session_is_ready(c->session)) {
        c->ops->open(c->data);
    }
    if (rc == 0 && has_news && !c->detached) {
        c->ops->bytes(c->data, plain);
    }
    if (rc == -EPROTO && !c->is_dialled) {
        log_warn("refuses a connection on the peer port: %s from=%s", e->text, c->host);
    }
    if (rc < 0) {
        fail(c, rc == -EPROTO ? e->text : "the other side closed the connection");
    }
}

static bool has_host(struct list *link, const void *host)
{
    return strcmp(list_entry(link, struct peer_conn, in_line)->host, host) == 0;
}

static void start_next_step(struct peer_conn_count *count);

static void on_step(struct handshake_step *step, void *data)
{
    struct peer_conn *c = data;

    c->step = NULL;
    c->count->is_shaking = false;
    /* Addresses take turns: a stranger with many connections does not delay a member for long. */
    list_send_to_back(&c->count->handshakes, has_host, c->host);
    start_next_step(c->count);
    if (c->state == CONN_OPEN && !c->detached && !c->aborted) {
        peer_conn_resume(c);
        take_decrypted(c, false, step->status, strbuf_bytes(&step->plain), &step->err);
    }
    handshake_step_free(step);
    release(c);
}

static void start_next_step(struct peer_conn_count *count)
{
    if (!count->is_shaking && !list_empty(&count->handshakes)) {
        struct peer_conn *c = list_entry(count->handshakes.next, struct peer_conn, in_line);

        list_del(&c->in_line);
        c->holds++;
        count->is_shaking = true;
        handshake_step_start(c->step, c->tcp.loop, on_step, c);
    }
}

static void decrypt(struct peer_conn *c, struct bytes received)
{
    bool was_ready = tls_session_is_ready(c->session);
    _cleanup_err_ struct err e = {0};
    int rc;

    if (!was_ready && !c->is_dialled) {
        peer_conn_pause(c);
        c->step = handshake_step_new(c->session, received);
        list_add_tail(&c->count->handshakes, &c->in_line);
        start_next_step(c->count);
        return;
    }
    strbuf_clear(&c->plain);
    rc = tls_session_feed(c->session, received, &c->plain, &e);
    take_decrypted(c, was_ready, rc, strbuf_bytes(&c->plain), &e);
}

static void conn_on_alloc(uv_handle_t *h, size_t suggested _unused_, uv_buf_t *ret)
{
    struct peer_conn *c = h->data;

    if (c->full_since_ns != 0 && uv_hrtime() - c->full_since_ns >= READS_NS) {
        *ret = uv_buf_init(NULL, 0); /* UV_ENOBUFS: libuv asks again in the next iteration */
        return;
    }
    if (c->read_buf == NULL) {
        c->read_buf = xmalloc(READ_BYTES);
    }
    *ret = uv_buf_init(c->read_buf, READ_BYTES);
}

static void conn_on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
    struct peer_conn *c = stream->data;

    if (n != READ_BYTES) {
        c->full_since_ns = 0;
    } else if (c->full_since_ns == 0) {
        c->full_since_ns = uv_hrtime();
    }
    if (n == UV_EOF) {
        fail(c, "the other side closed the connection");
    } else if (n < 0 && n != UV_ENOBUFS) {
        fail(c, uv_strerror((int)n));
    } else if (n > 0 && !c->detached && c->session != NULL) {
        decrypt(c, bytes_make(buf->base, (size_t)n));
    } else if (n > 0 && !c->detached) {
        c->ops->bytes(c->data, bytes_make(buf->base, (size_t)n));
    }
}

void peer_conn_pause(struct peer_conn *c)
{
    if (c->state == CONN_OPEN && !c->paused) {
        c->paused = true;
        (void)uv_read_stop((uv_stream_t *)&c->tcp);
    }
}

void peer_conn_resume(struct peer_conn *c)
{
    if (c->state == CONN_OPEN && c->paused && !c->finishing) {
        c->paused = false;
        (void)uv_read_start((uv_stream_t *)&c->tcp, conn_on_alloc, conn_on_read);
    }
}

/* ---- writing ---- */

struct write {
    uv_write_t req;
    struct peer_conn *c;
    size_t n, bytes;
    struct buf *bufs[];
};

static void write_free(struct write *w)
{
    for (size_t i = 0; i < w->n; i++) {
        buf_unref(w->bufs[i]);
    }
    free(w);
}

static void conn_on_written(uv_write_t *req, int status)
{
    struct write *w = req->data;
    struct peer_conn *c = w->c;

    c->queued_bytes -= w->bytes;
    c->writing_bytes -= w->bytes;
    c->sent_bytes += status == 0 ? w->bytes : 0;
    write_free(w);
    if (status < 0) {
        fail(c, uv_strerror(status));
    } else if (c->n_queue != 0) {
        peer_conn_flush(c);
    } else if (c->queued_bytes == 0 && c->finishing) {
        peer_conn_close(c);
    } else if (c->queued_bytes == 0 && !c->detached && c->ops->drained != NULL) {
        c->ops->drained(c->data);
    }
}

void peer_conn_write(struct peer_conn *c, struct buf *b)
{
    if (c->state == CONN_CLOSING) {
        return;
    }
    c->queue = xgrow(c->queue, c->n_queue, &c->queue_cap, sizeof(struct buf *));
    c->queue[c->n_queue++] = buf_ref(b);
    c->queued_bytes += b->len;
}

/* Takes the first bytes of the queue, at most `room`. */
static struct write *take_write(struct peer_conn *c, size_t room)
{
    struct write *w = xmalloc(sizeof(*w) + (c->n_queue + 1) * sizeof(struct buf *));
    size_t taken = 0;

    w->req.data = w;
    w->c = c;
    w->n = w->bytes = 0;
    for (; taken < c->n_queue && c->queue[taken]->len <= room - w->bytes; taken++) {
        w->bufs[w->n++] = c->queue[taken];
        w->bytes += c->queue[taken]->len;
    }
    if (taken < c->n_queue && w->bytes < room) {
        _cleanup_buf_ struct buf *cut = c->queue[taken];

        w->bufs[w->n++] = buf_part(cut, bytes_make(cut->data, room - w->bytes));
        c->queue[taken] = buf_part(cut, bytes_skip(buf_bytes(cut), room - w->bytes));
        w->bytes = room;
    }
    if (taken != 0) {
        c->n_queue -= taken;
        memmove(c->queue, c->queue + taken, c->n_queue * sizeof(struct buf *));
    }
    return w;
}

/* Replaces the bytes of a write by the output of TLS. Small parts share a record. */
static void encrypt_write(struct peer_conn *c, struct write *w)
{
    _cleanup_strbuf_ struct strbuf plain = {0};
    struct strbuf wire = strbuf_begin_buf(0);

    (void)strbuf_reserve(&plain, w->bytes);
    for (size_t i = 0; i < w->n; i++) {
        strbuf_append_bytes(&plain, buf_bytes(w->bufs[i]));
        buf_unref(w->bufs[i]);
    }
    if (plain.len > 0) {
        tls_session_write(c->session, strbuf_bytes(&plain));
    }
    tls_session_take(c->session, &wire);
    w->bufs[0] = strbuf_take_buf(&wire);
    w->n = 1;
    w->bytes = w->bufs[0]->len;
    c->queued_bytes += w->bytes - plain.len;
}

void peer_conn_flush(struct peer_conn *c)
{
    _cleanup_free_ uv_buf_t *vec = NULL;
    struct write *w;

    if (c->state != CONN_OPEN || c->writing_bytes >= WRITE_BYTES || c->step != NULL ||
        (c->n_queue == 0 && c->session == NULL)) {
        return;
    }
    w = take_write(c, WRITE_BYTES - c->writing_bytes);
    if (c->session != NULL) {
        encrypt_write(c, w);
    }
    vec = xcalloc(w->n, sizeof(*vec));
    for (size_t i = 0; i < w->n; i++) {
        vec[i] = uv_buf_init((char *)w->bufs[i]->data, w->bufs[i]->len);
    }
    /* libuv writes at once as much as the socket takes, and copies vec for the rest. After an
     * error, the read side finds the same error and reports it. */
    if (w->bytes == 0 ||
        uv_write(&w->req, (uv_stream_t *)&c->tcp, vec, (unsigned)w->n, conn_on_written) < 0) {
        c->queued_bytes -= w->bytes;
        write_free(w);
        return;
    }
    c->writing_bytes += w->bytes;
}

void peer_conn_write_bytes(struct peer_conn *c, struct bytes b)
{
    _cleanup_buf_ struct buf *copy = buf_copy(b);

    peer_conn_write(c, copy);
    peer_conn_flush(c);
}

size_t peer_conn_queued(const struct peer_conn *c)
{
    return c->queued_bytes;
}

const struct tls_session *peer_conn_session(const struct peer_conn *c)
{
    return c->session;
}

const char *peer_conn_source(const struct peer_conn *c)
{
    return c->host;
}

uint64_t peer_conn_sent(const struct peer_conn *c)
{
    return c->sent_bytes;
}

uint64_t peer_conn_round_trip_us(const struct peer_conn *c)
{
    struct tcp_info info = {0};
    socklen_t len = sizeof(info);
    uv_os_fd_t fd;

    return uv_fileno((const uv_handle_t *)&c->tcp, &fd) == 0 &&
            getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) == 0
        ? info.tcpi_rtt
        : 0;
}

/* ---- the beginning ---- */

static struct peer_conn *conn_new(
    uv_loop_t *loop, struct peer_conn_count *count, const struct peer_conn_ops *ops, void *data)
{
    struct peer_conn *c = xcalloc(1, sizeof(*c));

    c->ops = ops;
    c->data = data;
    c->holds = 2;
    list_init(&c->in_line);
    c->count = count;
    count->n++;
    (void)uv_tcp_init(loop, &c->tcp);
    (void)uv_timer_init(loop, &c->timer);
    c->tcp.data = c->timer.data = c->connect.data = c->lookup.data = c;
    return c;
}

static void set_open(struct peer_conn *c)
{
    unsigned user_timeout = USER_TIMEOUT_MS, unsent = UNSENT_BYTES;
    uv_os_fd_t fd;

    c->state = CONN_OPEN;
    c->paused = true;
    (void)uv_tcp_nodelay(&c->tcp, 1);
    (void)uv_tcp_keepalive(&c->tcp, 1, KEEPALIVE_S);
    if (uv_fileno((uv_handle_t *)&c->tcp, &fd) == 0) {
        (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &user_timeout, sizeof(user_timeout));
        (void)setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent, sizeof(unsent));
    }
    peer_conn_resume(c);
}

static void conn_on_connected(uv_connect_t *req, int status)
{
    struct peer_conn *c = req->data;

    if (c->state == CONN_CLOSING) {
        return;
    }
    if (status < 0) {
        fail(c, uv_strerror(status));
        return;
    }
    set_open(c);
    if (!c->is_tls) {
        c->ops->open(c->data);
    } else if (c->tls == NULL || c->tls->client == NULL) {
        fail(c,
            "its URL begins with https://, and this member has no certificate for other members: "
            "give it --peer-cert-file and --peer-key-file");
    } else {
        /* A cluster's own CA binds certificates to ids, and members may move. */
        c->session = tls_session_new(c->tls->client, c->tls->has_key != NULL ? "" : c->host);
        peer_conn_flush(c);
    }
}

static int connect_to(struct peer_conn *c, const struct sockaddr *address)
{
    c->state = CONN_CONNECTING;
    return uv_tcp_connect(&c->connect, &c->tcp, address, conn_on_connected);
}

static void conn_on_resolved(uv_getaddrinfo_t *req, int status, struct addrinfo *list)
{
    struct peer_conn *c = req->data;

    if (status == 0 && c->state != CONN_CLOSING) {
        status = connect_to(c, list->ai_addr);
    }
    uv_freeaddrinfo(list);
    if (status < 0) {
        fail(c, uv_strerror(status));
    }
    release(c);
}

struct peer_conn *peer_conn_dial(uv_loop_t *loop, struct peer_host at, const struct peer_tls *tls,
    struct peer_conn_count *count, const struct peer_conn_ops *ops, void *data)
{
    struct peer_conn *c = conn_new(loop, count, ops, data);
    struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    struct sockaddr_storage address = {0};
    char service[8];
    int err;

    c->state = CONN_CONNECTING;
    c->host = xstrdup(at.host);
    c->is_dialled = true;
    c->is_tls = at.is_tls || (tls != NULL && tls->has_key != NULL);
    c->tls = tls;
    if (uv_ip4_addr(at.host, at.port, (struct sockaddr_in *)&address) == 0 ||
        uv_ip6_addr(at.host, at.port, (struct sockaddr_in6 *)&address) == 0) {
        err = connect_to(c, (struct sockaddr *)&address);
    } else {
        (void)snprintf(service, sizeof(service), "%u", at.port);
        c->state = CONN_RESOLVING;
        err = uv_getaddrinfo(loop, &c->lookup, conn_on_resolved, at.host, service, &hints);
        c->holds += err == 0;
        if (err < 0) {
            c->state = CONN_CONNECTING;
        }
    }
    if (err < 0) {
        peer_conn_abort(c, uv_strerror(err)); /* later, from the loop, as all failures */
    }
    return c;
}

struct peer_conn *peer_conn_accept(uv_stream_t *listener, const struct tls_context *tls,
    struct peer_conn_count *count, const struct peer_conn_ops *ops, void *data)
{
    struct peer_conn *c = conn_new(listener->loop, count, ops, data);
    struct sockaddr_storage address;
    int len = sizeof(address);
    char source[INET6_ADDRSTRLEN] = "";

    if (uv_accept(listener, (uv_stream_t *)&c->tcp) < 0) {
        peer_conn_close(c);
        return NULL;
    }
    if (uv_tcp_getpeername(&c->tcp, (struct sockaddr *)&address, &len) == 0) {
        (void)uv_ip_name((struct sockaddr *)&address, source, sizeof(source));
    }
    c->host = xstrdup(source);
    c->session = tls != NULL ? tls_session_new(tls, NULL) : NULL;
    set_open(c);
    return c;
}
