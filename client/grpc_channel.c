/* libcurl makes the connection, with name lookup and TLS, and nghttp2 speaks on it. libcurl 7.88
 * cannot do both: it fails the second request on an HTTP/2 connection without TLS.
 *
 *     CONNECTING --> GREETING --the server's SETTINGS--> OPEN;  each of them --> FAILED
 *
 * Calls wait until the channel is open. So a server without HTTP/2, or a server that refuses the
 * certificate, has surely done nothing. Only reads in JSON leave at once, since a person waits for
 * them. All news lead to channel_step. */
#include "grpc_channel.h"

#include "grpc_call.h"
#include "grpc_message.h"

enum {
    CHUNK_BYTES = 16 * 1024, /* a TLS record */
    CHUNKS_PER_STEP = 16,    /* then the loop does other work */
};

enum channel_state { CHANNEL_CONNECTING, CHANNEL_GREETING, CHANNEL_OPEN, CHANNEL_FAILED };

struct channel {
    struct list link;
    enum channel_state state;
    char *url, *name; /* owned; the name is the url, or the path of a unix socket */
    bool is_left;     /* the last call went to another channel */
    /* Owned. A shared multi handle would close the connection as idle. */
    struct v3_http *http;
    struct v3_http_request *connection;
    uv_poll_t poll; /* has `data` once it is in use */
    int events;     /* that it waits for */
    uv_timer_t timer;
    struct grpc_session session;
    struct strbuf out;
    size_t out_done;
    uint64_t heard_ms; /* when the last bytes came */
    char *error;       /* owned; CHANNEL_FAILED */
};

static void channel_step(struct channel *c);

static void on_timer(uv_timer_t *timer)
{
    channel_step(timer->data);
}

static void on_poll(uv_poll_t *poll, int status _unused_, int events _unused_)
{
    channel_step(poll->data);
}

/* Each uv_poll_start costs two system calls. libuv itself stops the handle after an error. */
static void poll_for(struct channel *c, int events)
{
    if (events != c->events || !uv_is_active((uv_handle_t *)&c->poll)) {
        c->events = events;
        (void)uv_poll_start(&c->poll, events, on_poll);
    }
}

static void wake(struct channel *c)
{
    (void)uv_timer_start(&c->timer, on_timer, 0, 0);
}

/* ---- the end ---- */

static void fail(struct channel *c, const struct v3_http_result *result)
{
    c->state = CHANNEL_FAILED;
    c->error = xstrdup(result->error);
    list_for_each (it, &c->session.calls) {
        struct grpc_call *call = list_entry(it, struct grpc_call, link);

        call->result.answered = call->result.answered || result->answered;
        call->result.sent = call->result.sent && c->session.is_greeted;
        call->result.is_other_protocol = result->is_other_protocol;
        grpc_call_end(call, c->error);
    }
}

static void on_closed(uv_handle_t *handle)
{
    struct channel *c = TAKE_PTR(handle->data);

    if (c->poll.data == NULL && c->timer.data == NULL) {
        free(c);
    }
}

static void channel_close(struct channel *c)
{
    decree_assert(list_empty(&c->session.calls));
    list_del(&c->link);
    if (c->poll.data != NULL) {
        uv_close((uv_handle_t *)&c->poll, on_closed);
    }
    uv_close((uv_handle_t *)&c->timer, on_closed);
    v3_http_free(c->http);
    nghttp2_session_del(c->session.h2);
    strbuf_deinit(&c->out);
    free(c->error);
    free(c->name);
    free(c->url);
}

void grpc_channels_close_idle(struct grpc_channels *all)
{
    list_for_each_safe (it, &all->all) {
        struct channel *c = list_entry(it, struct channel, link);

        if (list_empty(&c->session.calls)) {
            channel_close(c);
        }
    }
}

/* ---- bytes ---- */

static bool is_connected(const struct channel *c)
{
    return c->state == CHANNEL_GREETING || c->state == CHANNEL_OPEN;
}

/* Returns the number of chunks. */
static size_t receive(struct channel *c)
{
    struct v3_http_result failure = {0};
    uint8_t chunk[CHUNK_BYTES];
    size_t n, chunks = 0;

    while (is_connected(c) && chunks < CHUNKS_PER_STEP &&
        (n = v3_http_receive(c->connection, chunk, sizeof(chunk), &failure)) > 0) {
        chunks++;
        c->heard_ms = c->session.now_ms;
        if (nghttp2_session_mem_recv(c->session.h2, chunk, n) < 0 ||
            (!c->session.is_greeted && nghttp2_session_want_write(c->session.h2) != 0)) {
            failure.error = "it does not speak HTTP/2"; /* nghttp2 wants to write its GOAWAY */
            break;
        }
        c->state = c->session.is_greeted ? CHANNEL_OPEN : c->state;
    }
    if (failure.error != NULL) {
        /* Some proxies for HTTP/1.1 close the connection without a word. */
        failure.is_other_protocol = !c->session.is_greeted && !failure.answered;
        fail(c, &failure);
    }
    return chunks;
}

/* `out` changes only when it is empty: OpenSSL wants the same bytes again after a short write. */
static void transmit(struct channel *c)
{
    struct v3_http_result failure = {0};
    size_t sent = 1;

    while (is_connected(c) && sent > 0) {
        const uint8_t *frame;
        ssize_t n;

        if (c->out_done == c->out.len) {
            c->out_done = c->out.len = 0;
            while (c->out.len < CHUNK_BYTES &&
                (n = nghttp2_session_mem_send(c->session.h2, &frame)) > 0) {
                strbuf_append(&c->out, frame, (size_t)n);
            }
        }
        if (c->out.len == 0) {
            break;
        }
        sent =
            v3_http_send(c->connection, bytes_skip(strbuf_bytes(&c->out), c->out_done), &failure);
        c->out_done += sent;
    }
    if (failure.error != NULL) {
        (void)receive(c); /* an alert of TLS tells more than a broken pipe */
    }
    if (is_connected(c) &&
        (failure.error != NULL || nghttp2_session_want_read(c->session.h2) == 0)) {
        fail(c, &(struct v3_http_result){.error = V3_HTTP_CLOSED});
    }
}

/* ---- time ---- */

/* On a slow link all calls wait behind a large message, in either direction. Its bytes count for
 * all calls. Only the server can tell the progress of an upload, since ssh takes megabytes at once.
 */
static void share_progress(struct channel *c)
{
    bool is_within_message = c->session.is_uploading;

    c->session.is_uploading = false;
    list_for_each (it, &c->session.calls) {
        const struct grpc_call *call = list_entry(it, struct grpc_call, link);

        is_within_message |= call->in.len > 0 && call->since_ms == c->session.now_ms;
    }
    list_for_each (it, &c->session.calls) {
        if (is_within_message) {
            list_entry(it, struct grpc_call, link)->since_ms = c->session.now_ms;
        }
    }
}

/* Ends the late calls, and the channel if it has been silent for as long. Returns the time until
 * the next limit. */
static uint64_t end_late_calls(struct channel *c)
{
    static const struct v3_http_result late = {.error = V3_HTTP_LATE};
    uint64_t next_ms = UINT64_MAX, now = c->session.now_ms;

    list_for_each (it, &c->session.calls) {
        struct grpc_call *call = list_entry(it, struct grpc_call, link);
        uint64_t since_ms = call->stream != 0 ? call->since_ms : c->heard_ms;
        uint64_t due_ms = since_ms + call->spec.http.timeout_ms;

        if (!is_connected(c) || call->is_streaming || call->is_done) {
            continue;
        }
        if (now < due_ms) {
            next_ms = MIN(next_ms, due_ms - now);
        } else if (c->heard_ms <= since_ms) {
            fail(c, &late);
        } else {
            grpc_call_end(call, late.error);
        }
    }
    return next_ms;
}

/* ---- the step ---- */

static bool may_submit(const struct channel *c, const struct grpc_call *call)
{
    if (c->state == CHANNEL_GREETING) {
        return call->spec.json_path != NULL && !call->spec.http.never_repeats;
    }
    return c->state == CHANNEL_OPEN;
}

static void submit_calls(struct channel *c)
{
    list_for_each (it, &c->session.calls) {
        struct grpc_call *call = list_entry(it, struct grpc_call, link);

        if (call->stream == 0 && may_submit(c, call)) {
            grpc_call_submit(call, c->url);
        }
    }
}

static void channel_step(struct channel *c)
{
    uint64_t wait_ms;
    size_t chunks;

    uv_update_time(c->timer.loop);
    c->session.now_ms = uv_now(c->timer.loop);
    chunks = receive(c);
    do {
        grpc_session_dispatch(&c->session);
        if (chunks > 0) {
            share_progress(c);
        }
        submit_calls(c);
        transmit(c);
        wait_ms = end_late_calls(c);
    } while (!list_empty(&c->session.ready));
    if (c->state == CHANNEL_FAILED || (c->is_left && list_empty(&c->session.calls))) {
        channel_close(c);
    } else if (is_connected(c)) {
        poll_for(c, UV_READABLE | (c->out.len > 0 ? UV_WRITABLE : 0));
        /* poll does not show the bytes that OpenSSL has read ahead. */
        (void)uv_timer_start(&c->timer, on_timer, chunks == CHUNKS_PER_STEP ? 1 : wait_ms, 0);
    }
}

/* ---- the beginning ---- */

static void on_not_connected(void *data, const struct v3_http_result *result)
{
    fail(data, result);
    wake(data);
}

static void on_connected(void *data, int fd)
{
    struct channel *c = data;
    int rc = uv_poll_init_socket(c->timer.loop, &c->poll, fd);

    if (rc < 0) {
        on_not_connected(c, &(struct v3_http_result){.error = uv_strerror(rc)});
        return;
    }
    c->poll.data = c;
    c->state = CHANNEL_GREETING;
    c->heard_ms = uv_now(c->timer.loop);
    transmit(c);
    wake(c);
}

static struct channel *channel_new(
    struct grpc_channels *all, struct v3_http_spec spec, const char *name)
{
    struct channel *c = xcalloc(1, sizeof(*c));

    list_add_tail(&all->all, &c->link);
    c->url = xstrdup(spec.url);
    c->name = xstrdup(name);
    (void)uv_timer_init(all->loop, &c->timer);
    c->timer.data = c;
    grpc_session_init(&c->session);
    spec.on_data = NULL;
    spec.on_connected = on_connected;
    spec.on_done = on_not_connected;
    spec.data = c;
    c->http = v3_http_new(all->loop);
    c->connection = v3_http_start(c->http, &spec);
    return c;
}

struct grpc_call *grpc_channels_call(struct grpc_channels *all, const struct grpc_spec *spec)
{
    const char *name = spec->http.unix_socket != NULL ? spec->http.unix_socket : spec->http.url;
    struct channel *found = NULL;

    list_for_each (it, &all->all) {
        struct channel *c = list_entry(it, struct channel, link);

        c->is_left = c->state == CHANNEL_FAILED || strcmp(c->name, name) != 0 ||
            nghttp2_session_check_request_allowed(c->session.h2) == 0;
        found = c->is_left ? found : c;
        wake(c);
    }
    found = found != NULL ? found : channel_new(all, spec->http, name);
    return grpc_call_new(&found->session, spec);
}

void grpc_channels_send(struct grpc_call *call, json_t *message)
{
    decree_assert(call->spec.method->stays_open);
    if (call->out_done == call->out.len) {
        call->out_done = call->out.len = 0;
    }
    grpc_message_write(call->spec.method->request, message, &call->out);
    (void)nghttp2_session_resume_data(call->session->h2, call->stream);
    wake(container_of(call->session, struct channel, session));
}

void grpc_channels_abort(struct grpc_call *call)
{
    wake(container_of(call->session, struct channel, session));
    grpc_call_free(call);
}

void grpc_channels_init(struct grpc_channels *all, uv_loop_t *loop)
{
    all->loop = loop;
    list_init(&all->all);
}

void grpc_channels_deinit(struct grpc_channels *all)
{
    list_for_each_safe (it, &all->all) {
        channel_close(list_entry(it, struct channel, link));
    }
}
