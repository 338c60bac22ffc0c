/* A client's connection: its states, its deadline, and the bytes between socket and protocol.
 *
 * Reading and writing alternate with the loop. Callbacks read, up to the connection's share of an
 * iteration; conn_flush then submits requests which had to wait, takes responses from HTTP
 * (h1_pull, h2_pull) and writes them. A slow client's responses stay in the exchanges, where they
 * are counted.
 *
 * The file is long because reading, writing and closing all drive the same state machine. */
#include "conn.h"

#include <assert.h>
#include <errno.h>
#include <poll.h>

#include <sys/socket.h>

#include "conn_socket.h"
#include "conn_tls.h"
#include "h1.h"
#include "h2.h"
#include "http_server.h"
#include "intake.h"

enum {
    VIEWS_MAX = 64,     /* segments in a call of writev */
    STEP_STREAMS = 256, /* of a closed connection, freed in a step */
    STREAMS_MAX = STREAM_BYTES_TOTAL_MAX / STREAM_OWN_BYTES,
};

static const char *const state_names[] = {
    "sniffing", "h1", "h2", "flushing", "lingering", "closed"};
static_assert(ARRAY_SIZE(state_names) == CONN_STATES, "a name for every state");

/* The first bytes of an HTTP/2 client (RFC 9113 section 3.4). */
static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

static void set_state(struct conn *c, enum conn_state state)
{
    static const unsigned from[] = {
        [CONN_SNIFFING] = 0,
        [CONN_H1] = 1u << CONN_SNIFFING,
        [CONN_H2] = 1u << CONN_SNIFFING,
        [CONN_FLUSHING] = 1u << CONN_SNIFFING | 1u << CONN_H1 | 1u << CONN_H2,
        [CONN_LINGERING] = 1u << CONN_FLUSHING,
        [CONN_CLOSED] = (1u << CONN_CLOSED) - 1, /* every other state */
    };

    decree_assert((from[state] & 1u << c->state) != 0);
    log_debug(
        "connection is %s was=%s peer=%s", state_names[state], state_names[c->state], c->peer);
    c->state = state;
}

/* ---- memory ----
 *
 * A change of what the exchanges hold counts at once, so that the next request sees it. The budget
 * gets the sum at the end of conn_flush: memory which is left then waits for the client, and not
 * for this process. */

void conn_hold(struct conn *c, size_t *part, size_t from, size_t to)
{
    decree_assert(*part >= from && c->server->room.held >= from);
    *part += to - from;
    c->server->room.held += to - from;
}

static void set_waiting(struct conn *c, size_t bytes)
{
    bool holds = bytes > c->room.keys + CONN_BYTES_LOW; /* keys do not wait for the client */

    budget_resize(c->server->budgets, c->budget_id, BUDGET_WAITING, c->room.counted, bytes);
    c->room.counted = bytes;
    if (!holds || c->room.moved >= CONN_BYTES_LOW) {
        list_del(&c->room.holding);
    }
    if (holds && list_empty(&c->room.holding) && c->state != CONN_CLOSED &&
        !budget_owner(c->server->budgets, c->budget_id)->is_host) {
        list_add_tail(&c->server->room.holding, &c->room.holding);
        c->room.holding_ms = uv_now(c->server->loop);
        c->room.moved = 0;
    }
}

bool conn_is_stuck(const struct conn *c)
{
    return !list_empty(&c->room.holding) && c->room.moved < CONN_BYTES_LOW &&
        uv_now(c->server->loop) >= c->room.holding_ms + ROOM_WAIT_MS;
}

static void count_waiting(struct conn *c)
{
    set_waiting(c,
        c->room.bodies + c->room.replies + c->room.events + c->room.keys + segq_memory(&c->out) +
            c->sniffed.cap + (c->h1 != NULL ? h1_held(c->h1) : 0) +
            (c->tls != NULL ? conn_tls_waiting(c->tls) : 0));
}

static void resume_events(struct conn *c)
{
    if (!list_empty(&c->full_watches) &&
        (c->room.events <= room_conn_high(c->server) / 2 || c->state >= CONN_LINGERING)) {
        c->server->config.hooks->events_drained(c);
    }
}

/* ---- start and end ---- */

/* Frees some exchanges, from the tail: then a waiter rarely gets a lock from an older waiter of the
 * same connection. Frees more while closed connections hold memory beyond the budget. */
static void free_exchanges(struct conn *c, size_t n)
{
    for (size_t i = 0;
         !list_empty(&c->exchanges) && (i < n || c->server->n_exchanges > STREAMS_MAX); i++) {
        exchange_free(list_entry(c->exchanges.prev, struct exchange, link));
    }
}

/* After the socket has closed. A connection with many streams needs several turns. */
static void conn_free(struct conn *c)
{
    struct http_server *server = c->server;

    free_exchanges(c, STEP_STREAMS);
    if (!list_empty(&c->exchanges)) {
        job_list_add(&server->turns, &c->turn);
        return;
    }
    resume_events(c); /* watches of ended streams may live longer than c */
    deadline_drop(&c->deadline);
    list_del(&c->room.link);
    list_del(&c->link);
    server->n_conns--;
    conn_tls_free(c->tls);
    segq_deinit(&c->out);
    strbuf_deinit(&c->sniffed);
    free(c->login.token);
    free(c->login.user);
    free(c->login.cert_name);
    free(c);
    http_server_conn_gone(server);
}

static void on_closed(uv_handle_t *handle)
{
    conn_free(container_of(handle, struct conn, handle));
}

/* Leaves many streams to conn_free. Until then their responses go nowhere. */
static void end_requests(struct conn *c)
{
    bool has_many = h2_has_many_streams(c->h2);

    c->h1 = h1_free(c->h1);
    c->h2 = h2_free(c->h2);
    free_exchanges(c, has_many ? 0 : SIZE_MAX);
}

void conn_close(struct conn *c)
{
    if (c->state == CONN_CLOSED) {
        return;
    }
    set_state(c, CONN_CLOSED);
    deadline_drop(&c->deadline);
    list_del(&c->dirty);
    list_del(&c->room.link);
    list_del(&c->room.holding);
    list_del(&c->turn);
    end_requests(c);
    if (c->budget_id != BUDGET_NOBODY) {
        budget_leave(c->server->budgets, c->budget_id);
        c->budget_id = BUDGET_NOBODY;
    }
    uv_close(&c->handle, on_closed);
}

bool conn_is_full(const struct conn *c)
{
    return c->room.replies > room_conn_high(c->server);
}

static void note_loss(struct conn *c, enum budget kind)
{
    static const char *const names[] = {
        "connections", "bytes waiting for clients", "bytes of streams", "snapshots", "passwords"};

    static_assert(ARRAY_SIZE(names) == BUDGETS, "a name for every budget");
    c->server->counters.refused_connections += kind == BUDGET_CONNECTIONS;
    c->server->counters.refused_requests += kind != BUDGET_CONNECTIONS;
    if (!c->room.has_lost) {
        c->room.has_lost = true;
        log_warn(
            "too many %s: ends requests or connections of the client that holds most, or is stuck "
            "held=%zu peer=%s",
            names[kind], budget_held(c->server->budgets, c->budget_id, kind), c->peer);
    }
}

void conn_lose(struct conn *c, enum budget kind)
{
    struct exchange *ex = kind != BUDGET_CONNECTIONS ? exchange_newest(c, kind) : NULL;

    note_loss(c, kind);
    if (ex != NULL && c->room.n_lost < LOST_REQUESTS_MAX) {
        exchange_lose(ex);
        count_waiting(c);
    } else {
        conn_close(c);
    }
}

static void stop_reading(struct conn *c)
{
    if (c->reading) {
        c->reading = false;
        (void)uv_read_stop(&c->stream);
    }
}

void conn_finish(struct conn *c)
{
    if (c->state < CONN_FLUSHING) {
        set_state(c, CONN_FLUSHING);
        stop_reading(c);
        conn_mark_dirty(c);
    }
}

/* A client that has just connected, or has just had a reply, may have sent a request. Only HTTP/2
 * can tell it that the request had no effect. */
static bool expects_request(const struct conn *c)
{
    uint64_t quiet_since_ms = c->deadline.at_ms - c->limit_ms;
    uint64_t patience_ms = c->state == CONN_SNIFFING ? STOP_HANDSHAKE_MS : STOP_QUIET_MS;

    return (c->state == CONN_SNIFFING || c->state == CONN_H1 || c->state == CONN_LINGERING) &&
        list_empty(&c->exchanges) && uv_now(c->server->loop) < quiet_since_ms + patience_ms;
}

/* Ends up to *left streams, and subtracts them. */
static void stop_streams(struct conn *c, size_t *left)
{
    list_for_each (it, &c->exchanges) {
        struct exchange *ex = list_entry(it, struct exchange, link);

        if (*left == 0) {
            return;
        }
        if (!ex->done && ex->service != NULL && ex->service->stop != NULL) {
            ex->service->stop(ex);
            *left -= ex->done;
        }
    }
    c->drained_ms = uv_now(c->server->loop);
}

void conn_drain(struct conn *c, size_t *left)
{
    /* Each visit of many streams takes time, also that of nghttp2 for a GOAWAY. */
    if (expects_request(c) ||
        (h2_has_many_streams(c->h2) &&
            (*left == 0 || uv_now(c->server->loop) < c->drained_ms + STOP_QUIET_MS))) {
        return;
    }
    stop_streams(c, left);
    if (c->state == CONN_H2 && !c->is_draining) {
        c->is_draining = true;
        h2_drain(c->h2);
    } else if (c->state == CONN_H1 && !c->is_draining) {
        c->is_draining = true;
        h1_drain(c->h1);
    } else if (c->state == CONN_SNIFFING || c->state == CONN_LINGERING) {
        conn_close(c);
    }
}

/* ---- deadlines ---- */

static uint64_t limit_ms(const struct conn *c)
{
    if (c->writing != 0) {
        return WRITE_STALL_MS;
    }
    if (c->state == CONN_SNIFFING || (c->state == CONN_H1 && h1_in_headers(c->h1)) ||
        (c->state == CONN_H2 && !h2_is_established(c->h2))) {
        return HEADER_TIMEOUT_MS;
    }
    if (c->state == CONN_H2 && h2_is_in_frame(c->h2)) {
        return BODY_TIMEOUT_MS;
    }
    if (!list_empty(&c->exchanges)) {
        return 0; /* each exchange has a deadline of its own */
    }
    return c->state == CONN_H2 ? H2_IDLE_TIMEOUT_MS : IDLE_TIMEOUT_MS;
}

void conn_update_deadline(struct conn *c)
{
    uint64_t ms = limit_ms(c);

    if ((ms == HEADER_TIMEOUT_MS || ms == BODY_TIMEOUT_MS || ms == WRITE_STALL_MS) &&
        c->limit_ms == ms) {
        return; /* single bytes or pings must not extend the deadline */
    }
    c->limit_ms = ms;
    if (ms != 0) {
        deadline_set(&c->server->deadlines, &c->deadline, ms);
    } else {
        deadline_drop(&c->deadline);
    }
}

void conn_renew_deadline(struct conn *c)
{
    if (c->writing == 0) {
        c->limit_ms = 0;
        conn_update_deadline(c);
    }
}

static void on_deadline(struct deadline *d)
{
    struct conn *c = container_of(d, struct conn, deadline);

    if (c->writing != 0 && conn_socket_untaken(c) + WRITE_STALL_BYTES <= c->untaken) {
        c->untaken = conn_socket_untaken(c); /* on a slow link, one write can take minutes */
        deadline_set(&c->server->deadlines, &c->deadline, WRITE_STALL_MS);
        return;
    }
    log_debug("connection timed out state=%s peer=%s", state_names[c->state], c->peer);
    if (c->state == CONN_H2 && c->limit_ms == H2_IDLE_TIMEOUT_MS) {
        h2_drain(c->h2); /* the connection is idle; a request may be on its way */
        return;
    }
    conn_close(c);
}

/* ---- writing ---- */

/* Sets views of the next bytes for the socket, and returns their number. */
static unsigned output(const struct conn *c, uv_buf_t views[VIEWS_MAX])
{
    struct bytes b;

    if (c->tls == NULL) {
        return segq_views(&c->out, views, VIEWS_MAX);
    }
    b = conn_tls_output(c->tls);
    views[0] = uv_buf_init((char *)(uintptr_t)b.data, (unsigned)b.len);
    return b.len > 0;
}

static bool has_output(const struct conn *c)
{
    return c->tls == NULL ? c->out.bytes > 0 : conn_tls_output(c->tls).len > 0;
}

static void drop_sent(struct conn *c, size_t n)
{
    c->room.moved += n;
    if (c->tls == NULL) {
        segq_consume(&c->out, n);
    } else {
        conn_tls_sent(c->tls, n);
    }
}

void conn_mark_dirty(struct conn *c)
{
    if (c->state != CONN_CLOSED && list_empty(&c->dirty)) {
        list_add_tail(&c->server->dirty, &c->dirty);
    }
}

static void update_reading(struct conn *c);

static void on_written(uv_write_t *write, int status)
{
    struct conn *c = container_of(write->handle, struct conn, stream);
    size_t n = c->writing;

    free(write);
    c->writing = 0;
    if (c->state == CONN_CLOSED) {
        return;
    }
    if (status < 0) {
        conn_close(c);
        return;
    }
    drop_sent(c, n);
    conn_update_deadline(c);
    conn_mark_dirty(c);
}

/* Takes output from HTTP until there is enough for a write. */
static int pull(struct conn *c)
{
    int r = 0;

    if (c->h2 != NULL) {
        r = h2_pull(c->h2); /* also in CONN_FLUSHING, for a last GOAWAY */
    } else if (c->h1 != NULL) {
        r = h1_pull(c->h1);
    }
    if (c->tls != NULL) {
        conn_tls_encrypt(c->tls);
    }
    return r;
}

/* Returns the bytes written, or -errno. Unlike uv_try_write, send skips the kernel's file layer. */
static int try_write(struct conn *c, const uv_buf_t *views, unsigned n)
{
    uv_os_fd_t fd;
    ssize_t written;

    if (n > 1 || uv_fileno(&c->handle, &fd) < 0) {
        return uv_try_write(&c->stream, views, n);
    }
    written = send(fd, views->base, views->len, MSG_NOSIGNAL);
    return written < 0 ? -errno : (int)written;
}

/* Writes as much as the socket takes now. libuv writes the rest later. 0 or -errno. */
static int push(struct conn *c)
{
    uv_buf_t views[VIEWS_MAX];
    unsigned n = output(c, views);
    int written = try_write(c, views, n);
    size_t left = 0;
    uv_write_t *write;
    int rc;

    if (written < 0 && written != UV_EAGAIN) {
        return written;
    }
    drop_sent(c, written > 0 ? (size_t)written : 0);
    c->turn_write += written > 0 ? (size_t)written : 0;
    n = output(c, views);
    for (unsigned i = 0; i < n; i++) {
        left += views[i].len;
    }
    if (left == 0) {
        return 0;
    }
    if (written > 0 && n == VIEWS_MAX) {
        return 0; /* more segments than a call takes: call again */
    }
    c->writing = left;
    conn_update_deadline(c);
    write = xmalloc(sizeof(*write));
    rc = uv_write(write, &c->stream, views, n, on_written);
    if (rc < 0) {
        free(write);
    }
    c->untaken = conn_socket_untaken(c);
    return rc;
}

/* All output is written. If the socket closed now, bytes that the client still sends would make the
 * kernel drop the last response (RFC 9112, section 9.6). So only our side closes, and what comes is
 * thrown away until the client closes too, up to CLOSE_LINGER_MS and CLOSE_LINGER_BYTES. */
static void linger(struct conn *c)
{
    uv_os_fd_t fd;

    if (c->server->state != HTTP_RUNNING || h2_has_many_streams(c->h2) ||
        uv_fileno(&c->handle, &fd) < 0 || shutdown(fd, SHUT_WR) < 0) {
        conn_close(c);
        return;
    }
    set_state(c, CONN_LINGERING);
    end_requests(c);
    c->limit_ms = CLOSE_LINGER_MS;
    deadline_set(&c->server->deadlines, &c->deadline, CLOSE_LINGER_MS);
}

/* Returns true if the connection may begin a slice now. Otherwise it waits for conn_take_turn. Busy
 * connections never pass the queue, so they leave the time for reads to light clients. */
static bool admit(struct conn *c)
{
    bool is_busy = c->intake.slice_ns > COSTLY_READ_US * UINT64_C(1000);

    if (c->server->intake.used_ns < JOBS_RUN_NS &&
        (!is_busy || list_empty(&c->server->turns.items))) {
        return true;
    }
    job_list_add(&c->server->turns, &c->turn);
    return false;
}

/* Waiting requests get the same time as a read with the same requests would. */
static void catch_up(struct conn *c)
{
    if (intake_is_behind(c) && list_empty(&c->turn) && admit(c)) {
        intake_begin_slice(c);
        intake_catch_up(c);
        intake_end_slice(c);
    }
}

/* Starts the next share of reading and writing. */
static void end_turn(struct conn *c)
{
    bool is_fast = c->turn_write >= WRITE_TURN_BYTES;
    bool has_had_slice = c->turn_read > 0 && !intake_wants_input(c);

    c->turn_requests = c->turn_read = c->turn_write = 0;
    if (c->out.bytes == 0) {
        segq_deinit(&c->out); /* the connection may be idle for long */
    }
    if (c->state < CONN_FLUSHING) {
        resume_events(c);
        intake_retry_reads(c);
        if (!has_had_slice) {
            catch_up(c);
        }
        h2_room(c);
    }
    if (c->state != CONN_FLUSHING && c->state != CONN_CLOSED) {
        update_reading(c);
    }
    if (c->state != CONN_CLOSED && (c->writing != 0 || !is_fast)) {
        count_waiting(c); /* otherwise the client reads as fast as this process writes */
    }
}

void conn_flush(struct conn *c)
{
    if (c->h1 != NULL && h1_is_aborted(c->h1)) {
        conn_close(c); /* its response is incomplete for ever */
    } else if (c->h1 != NULL && c->state == CONN_H1) {
        h1_serve(c->h1);
    }
    while (c->writing == 0 && c->state < CONN_LINGERING) {
        bool empty;
        int r;

        if (c->turn_write >= WRITE_TURN_BYTES) {
            conn_mark_dirty(c); /* the other connections first */
            break;
        }
        r = pull(c);
        empty = !has_output(c);
        if (r == 0 && !empty) {
            r = push(c);
        }
        if (r < 0) {
            conn_close(c);
        } else if (empty) {
            if (c->state == CONN_FLUSHING && c->tls != NULL && conn_tls_end(c->tls)) {
                continue;
            }
            if (c->state == CONN_FLUSHING) {
                linger(c);
            }
            break;
        }
    }
    end_turn(c);
}

/* ---- reading ---- */

static void choose_protocol(struct conn *c)
{
    size_t n = MIN(c->sniffed.len, sizeof(preface) - 1);

    if (c->tls == NULL && c->sniffed.data[0] == TLS_FIRST_BYTE) {
        log_warn(
            "a client uses TLS on a port without TLS: it needs an http:// URL peer=%s", c->peer);
    }
    if (memcmp(c->sniffed.data, preface, n) != 0) {
        set_state(c, CONN_H1);
        c->h1 = h1_new(c);
    } else if (n == sizeof(preface) - 1) {
        set_state(c, CONN_H2);
        c->h2 = h2_new(c);
    }
}

/* Gives bytes to the protocol. Negative: the connection has to close. */
static int feed(struct conn *c, struct bytes b)
{
    if (c->state == CONN_SNIFFING) {
        struct strbuf all;
        int r;

        strbuf_append_bytes(&c->sniffed, b);
        choose_protocol(c);
        if (c->state == CONN_SNIFFING) {
            return 0;
        }
        all = c->sniffed;
        strbuf_init(&c->sniffed);
        r = feed(c, strbuf_bytes(&all));
        strbuf_wipe(&all); /* it may have a password */
        strbuf_deinit(&all);
        return r;
    }
    if (c->state == CONN_H2) {
        return h2_feed(c->h2, b);
    }
    h1_feed(c->h1, b);
    return 0;
}

static unsigned read_size(const struct conn *c)
{
    if (c->busy || (c->h1 != NULL && h1_is_answering(c->h1))) {
        return READ_BUSY_BYTES;
    }
    return c->tls != NULL ? READ_TLS_BYTES : READ_BUFFER_BYTES;
}

static bool admit_read(struct conn *c)
{
    return c->state == CONN_SNIFFING && c->tls != NULL && !conn_tls_is_ready(c->tls)
        ? handshake_queue_admit(&c->server->handshakes, &c->turn, c->has_read)
        : admit(c);
}

/* Without a buffer, on_read gets UV_ENOBUFS. */
static void on_alloc(uv_handle_t *handle, size_t suggested _unused_, uv_buf_t *ret)
{
    struct conn *c = container_of(handle, struct conn, handle);

    *ret = admit_read(c) ? uv_buf_init((char *)c->server->read_buffer, read_size(c))
                         : uv_buf_init(NULL, 0);
}

/* Somebody who reads the answer of an unexpected server learns the reason. */
static void refuse_plain(struct conn *c)
{
    log_warn(
        "a client uses plain HTTP on a port with TLS: it needs an https:// URL peer=%s", c->peer);
    c->tls = conn_tls_free(c->tls);
    segq_append_str(&c->out,
        "HTTP/1.1 400 Bad Request\r\nConnection: close\r\nContent-Type: text/plain\r\n\r\n"
        "This port speaks TLS: use https:// in the URL.\n");
}

/* Gives bytes to the protocol. status: 0; -EPIPE if the client has ended its side behind them; or
 * -EPROTO: the connection has to finish. */
static void take_plain(struct conn *c, int status, struct bytes plain, bool is_short)
{
    size_t before = c->turn_requests;

    if ((plain.len > 0 && feed(c, plain) < 0) || status == -EPROTO) {
        conn_finish(c);
        return;
    }
    if (status == -EPIPE) {
        conn_close(c); /* the end of a TLS session is the same as the end of the connection */
        return;
    }
    c->busy = c->turn_requests - before >= REQUESTS_BUSY || is_short;
    room_make(c->server);
    if (c->state < CONN_FLUSHING) {
        update_reading(c);
        conn_update_deadline(c);
    }
}

/* n: the result of a read into the server's buffer. */
static void take_read(struct conn *c, ssize_t n)
{
    struct bytes b = bytes_make(c->server->read_buffer, (size_t)MAX(n, (ssize_t)0));
    int rc;

    if (n < 0) {
        /* A client which closes its side gets no more responses, as with etcd. No known HTTP client
         * half-closes. */
        conn_close(c);
        return;
    }
    c->has_read = true;
    c->turn_read += (size_t)n;
    c->room.moved += (size_t)n;
    if (c->state == CONN_LINGERING) {
        c->discarded += (size_t)n;
        if (c->discarded > CLOSE_LINGER_BYTES) {
            conn_close(c);
        } else {
            update_reading(c);
        }
        return;
    }
    if (c->port.allows_plain && c->tls != NULL && !conn_tls_understands(c->tls, b)) {
        c->tls = conn_tls_free(c->tls);
    }
    if (c->tls != NULL && !conn_tls_understands(c->tls, b)) {
        refuse_plain(c);
        conn_finish(c);
        return;
    }
    rc = c->tls != NULL ? conn_tls_receive(c->tls, b, &b) : 0;
    take_plain(c, rc, b, n < READ_BUSY_BYTES);
    if (c->login.has_password) {
        explicit_bzero(c->server->read_buffer, (size_t)n);
        strbuf_wipe(&c->server->plain);
    }
}

void conn_end_handshake_step(struct conn *c, int status, struct bytes plain)
{
    intake_begin_slice(c);
    take_plain(c, status, plain, true);
    intake_end_slice(c);
    conn_mark_dirty(c); /* conn_flush sends the answer */
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf _unused_)
{
    struct conn *c = container_of(stream, struct conn, stream);

    if (n == 0) {
        return;
    }
    if (n == UV_ENOBUFS) {
        stop_reading(c); /* until conn_take_turn */
        return;
    }
    intake_begin_slice(c);
    take_read(c, n);
    intake_end_slice(c);
}

static bool wants_input(const struct conn *c)
{
    return (c->h1 == NULL || h1_wants_input(c->h1)) &&
        (c->tls == NULL || conn_tls_wants_input(c->tls));
}

/* Reads without libuv, which would serve the sockets in the kernel's order. */
static void read_now(struct conn *c)
{
    struct pollfd end = {.fd = -1, .events = POLLRDHUP};
    ssize_t n = 0;

    decree_assert(!c->reading);
    (void)uv_fileno(&c->handle, &end.fd);
    if (!c->has_read) {
        conn_renew_deadline(c); /* the wait was not the client's fault */
    }
    /* A client that has given up meanwhile is not worth a signature. */
    if (c->has_read || c->tls == NULL || poll(&end, 1, 0) <= 0) {
        n = recv(end.fd, c->server->read_buffer, read_size(c), MSG_DONTWAIT);
    }
    if (n >= 0 || errno != EAGAIN) {
        take_read(c, n > 0 ? n : UV_EOF);
    }
}

void conn_take_turn(struct list *turn)
{
    struct conn *c = list_entry(turn, struct conn, turn);

    if (c->state == CONN_CLOSED) {
        conn_free(c);
        return;
    }
    intake_begin_slice(c);
    if (c->state < CONN_FLUSHING && intake_is_behind(c)) {
        intake_catch_up(c);
    } else if (c->state != CONN_FLUSHING && wants_input(c)) {
        read_now(c);
    }
    intake_end_slice(c);
    conn_mark_dirty(c); /* conn_flush starts reading again */
}

/* Beyond its share of an iteration, a client's data stays in the socket until the next. */
static bool has_turn(const struct conn *c)
{
    return c->turn_requests < REQUESTS_TURN_MAX && c->turn_read < READ_TURN_BYTES &&
        intake_wants_input(c);
}

static void update_reading(struct conn *c)
{
    bool want = has_turn(c) && wants_input(c) && list_empty(&c->turn);

    if (!has_turn(c) && list_empty(&c->turn)) {
        conn_mark_dirty(c); /* conn_flush begins the next share */
    }
    if (want == c->reading) {
        return;
    }
    if (!want) {
        stop_reading(c);
        conn_mark_dirty(c); /* conn_flush starts reading again */
    } else if (uv_read_start(&c->stream, on_alloc, on_read) == 0) {
        c->reading = true;
    } else {
        conn_close(c);
    }
}

/* ---- accepting ---- */

static struct conn *conn_new(struct http_server *server, bool is_unix)
{
    struct conn *c = xcalloc(1, sizeof(*c));
    int r;

    c->server = server;
    c->budget_id = BUDGET_NOBODY;
    c->busy = true; /* the first read is small, since nothing is known about the client */
    list_init(&c->link);
    list_init(&c->dirty);
    list_init(&c->exchanges);
    list_init(&c->intake.queued);
    list_init(&c->intake.waiting);
    list_init(&c->intake.paused);
    list_init(&c->room.link);
    list_init(&c->room.holding);
    list_init(&c->turn);
    list_init(&c->full_watches);
    deadline_init(&c->deadline, on_deadline);
    list_add_tail(&server->conns, &c->link);
    server->n_conns++;
    r = is_unix ? uv_pipe_init(server->loop, &c->pipe, 0) : uv_tcp_init(server->loop, &c->tcp);
    decree_assert(r == 0);
    return c;
}

void conn_accept(
    struct http_server *server, uv_stream_t *listener, struct http_port port, bool is_tls)
{
    struct conn *c = conn_new(server, listener->type == UV_NAMED_PIPE);
    struct budget_owner owner;

    c->port = port;
    if (uv_accept(listener, &c->stream) < 0) {
        conn_close(c);
        return;
    }
    if (server->state != HTTP_RUNNING) {
        conn_close(c);
        return;
    }
    owner = conn_socket_prepare(c);
    c->budget_id = budget_join(server->budgets, &owner, c);
    c->tls = is_tls ? conn_tls_new(c) : NULL;
    room_make(server);
    if (c->state != CONN_CLOSED) {
        conn_update_deadline(c);
        update_reading(c);
    }
}
