/* HTTP/2 with nghttp2's memory interface: h2_feed turns frames into exchanges, h2_pull turns their
 * responses into frames. Windows limit the request bodies in memory, and a token bucket limits
 * frames which only cost time. */
#include "h2.h"

#include <errno.h>
#include <stdio.h>

#include <nghttp2/nghttp2.h>

#include "grpc.h"
#include "http_server.h"

enum { NV_MAX = 4, HEAD_BYTES = 9 /* of a frame */ };

struct h2 {
    struct conn *conn;
    nghttp2_session *session; /* owned */
    bool established, draining;
    bool flooded;            /* the bucket was empty: the session ends */
    struct list throttled;   /* exchange.throttled: no window updates; the oldest first */
    struct exchange *upload; /* the stream which may send nevertheless */
    double glitches;         /* tokens in the bucket for useless frames */
    uint64_t glitches_ms;
    size_t n_streams, n_streams_peak;
    unsigned sweeps;            /* in the last read: on_sweep */
    uint8_t head[HEAD_BYTES];   /* of the client's current frame */
    size_t frame_at, frame_len; /* its bytes with the head: seen, and all */
    struct http_server *server; /* for `work`, when the connection is gone */
    uv_work_t work;             /* frees a session with many streams */
};

/* NULL: the stream is refused, or has ended. */
static struct exchange *h2_exchange_of(struct h2 *h, int32_t stream_id)
{
    return nghttp2_session_get_stream_user_data(h->session, stream_id);
}

/* ---- responses ---- Streams of a closed connection have no session, and may still respond. */

static nghttp2_nv nv_of(struct header h, uint8_t flags)
{
    return (nghttp2_nv){
        .name = (uint8_t *)(uintptr_t)h.name.data,
        .value = (uint8_t *)(uintptr_t)h.value.data,
        .namelen = h.name.len,
        .valuelen = h.value.len,
        .flags = flags,
    };
}

static nghttp2_nv nv(const char *name, const char *value)
{
    return nv_of((struct header){bytes_str(name), bytes_str(value)}, NGHTTP2_NV_FLAG_NO_COPY_NAME);
}

static size_t add_trailers(const struct exchange *ex, nghttp2_nv *list, size_t n)
{
    list[n] = nv("grpc-status", grpc_statuses[ex->h2.grpc_status].number);
    list[n++].flags |= NGHTTP2_NV_FLAG_NO_COPY_VALUE;
    list[n++] = nv("grpc-message", ex->h2.grpc_message != NULL ? ex->h2.grpc_message : "");
    return n;
}

static ssize_t on_data_source(nghttp2_session *session, int32_t stream_id, uint8_t *buf _unused_,
    size_t max, uint32_t *flags, nghttp2_data_source *source, void *user_data _unused_)
{
    struct exchange *ex = source->ptr;
    size_t n = MIN(ex->out.bytes, max);

    if (n == 0 && !ex->done) {
        return NGHTTP2_ERR_DEFERRED;
    }
    *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    if (ex->done && n == ex->out.bytes) {
        *flags |= NGHTTP2_DATA_FLAG_EOF;
        if (ex->is_grpc) {
            nghttp2_nv list[NV_MAX];
            size_t n_list = add_trailers(ex, list, 0);

            *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
            if (nghttp2_submit_trailer(session, stream_id, list, n_list) < 0) {
                return NGHTTP2_ERR_CALLBACK_FAILURE;
            }
        }
    }
    return (ssize_t)n;
}

static bool may_send(const struct conn *c)
{
    return c->out.bytes < WRITE_CHUNK_BYTES && c->turn_write < WRITE_TURN_BYTES;
}

static int on_send_data(nghttp2_session *session _unused_, nghttp2_frame *frame _unused_,
    const uint8_t *head, size_t n, nghttp2_data_source *source, void *user_data)
{
    struct h2 *h = user_data;
    struct exchange *ex = source->ptr;

    if (n > ex->out.bytes) {
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE; /* it has lost its reply: resets the stream */
    }
    if (!may_send(h->conn)) {
        return NGHTTP2_ERR_WOULDBLOCK; /* nghttp2 would go on until the client's window is full */
    }
    h->glitches += (double)H2_GLITCHES_DATA;
    segq_append(&h->conn->out, head, 9);
    segq_move(&h->conn->out, &ex->out, n);
    exchange_pulled(ex, n);
    return 0;
}

/* A gRPC error is a single frame: headers with the trailers in them. */
static void respond(struct exchange *ex)
{
    struct h2 *h = ex->conn->h2;
    nghttp2_data_provider provider = {.source.ptr = ex, .read_callback = on_data_source};
    bool trailers_only = ex->is_grpc && ex->h2.grpc_status != 0 && ex->out.bytes == 0;
    char status[4] = "200", length[24];
    nghttp2_nv list[NV_MAX + 1 + EXTRA_HEADERS_MAX];
    size_t n = 0;

    if (ex->conn->h2 == NULL) {
        return;
    }
    if (ex->status != 200) {
        (void)snprintf(status, sizeof(status), "%03d", ex->status);
    }
    list[n++] = nv(":status", status);
    if (ex->content_type_out != NULL) {
        list[n] = nv("content-type", ex->content_type_out);
        list[n++].flags |= NGHTTP2_NV_FLAG_NO_COPY_VALUE;
    }
    for (size_t i = 0; i < ex->n_headers; i++) {
        list[n++] = nv_of(ex->headers[i], NGHTTP2_NV_FLAG_NONE); /* copies the name in lower case */
    }
    if (trailers_only) {
        n = add_trailers(ex, list, n);
    } else if (ex->done) {
        (void)snprintf(length, sizeof(length), "%zu", ex->out.bytes);
        list[n++] = nv("content-length", length);
        if (ex->allow != NULL) {
            list[n++] = nv("allow", ex->allow);
        }
    }
    if (ex->verb == VERB_HEAD) {
        segq_clear(&ex->out);
    }
    if (nghttp2_submit_response(h->session, ex->h2.stream_id, list, n,
            trailers_only || ex->verb == VERB_HEAD ? NULL : &provider) < 0) {
        log_debug("drops a response: its stream has ended stream=%d peer=%s", ex->h2.stream_id,
            ex->conn->peer);
    }
    conn_mark_dirty(ex->conn);
}

static void wake(struct exchange *ex)
{
    if (ex->conn->h2 == NULL) {
        return;
    }
    /* If the stream is not deferred, this fails and nghttp2 asks for the data anyway. */
    (void)nghttp2_session_resume_data(ex->conn->h2->session, ex->h2.stream_id);
    conn_mark_dirty(ex->conn);
}

static void reset(struct h2 *h, int32_t stream_id, uint32_t code)
{
    (void)nghttp2_submit_rst_stream(h->session, NGHTTP2_FLAG_NONE, stream_id, code);
    conn_mark_dirty(h->conn);
}

/* While the headers are incomplete, the client can send nothing else: its connection ends. */
static void abort_exchange(struct exchange *ex)
{
    uint32_t code = NGHTTP2_ENHANCE_YOUR_CALM;

    ex->done = true;
    if (ex->conn->h2 == NULL) {
        return;
    }
    /* NO_ERROR says that the response is complete (RFC 9113, section 8.1). */
    if (nghttp2_session_get_stream_local_close(ex->conn->h2->session, ex->h2.stream_id) == 1) {
        code = NGHTTP2_NO_ERROR;
    }
    if (ex->service == NULL) {
        (void)nghttp2_session_terminate_session(ex->conn->h2->session, code);
        conn_mark_dirty(ex->conn);
        return;
    }
    reset(ex->conn->h2, ex->h2.stream_id, code);
}

/* ---- windows ----
 *
 * If request bodies of a connection need too much memory, its streams get no window updates. But
 * then none of them might ever be complete, so the oldest stream still gets them (`upload`). The
 * window of the connection is always updated, since it also limits that stream. */

static bool waits_for_body(const struct exchange *ex)
{
    return !ex->in_done && !ex->done && ex->needs_whole_body;
}

static void grant(struct h2 *h, struct exchange *ex)
{
    if (!list_empty(&ex->h2.throttled) && waits_for_body(ex)) {
        deadline_set(&ex->server->deadlines, &ex->deadline, BODY_TIMEOUT_MS);
    }
    list_del(&ex->h2.throttled);
    (void)nghttp2_session_consume_stream(h->session, ex->h2.stream_id, ex->h2.unconsumed);
    ex->h2.unconsumed = 0;
    conn_mark_dirty(h->conn);
}

static bool may_have_more(const struct h2 *h, const struct exchange *ex)
{
    return h->conn->room.bodies <= room_conn_high(h->conn->server) ||
        (h->upload == ex && list_empty(&h->conn->intake.queued) &&
            list_empty(&h->conn->intake.waiting));
}

static void throttle(struct h2 *h, struct exchange *ex, size_t n)
{
    ex->h2.unconsumed += n;
    if (!waits_for_body(ex)) {
        grant(h, ex); /* a watch stream may never end: as the upload it would stop all others */
        return;
    }
    if (h->upload == NULL) {
        h->upload = ex;
    }
    if (may_have_more(h, ex)) {
        if (h->upload == ex && ex->in.len > H2_STREAM_WINDOW / 2) {
            (void)nghttp2_session_set_local_window_size(
                h->session, NGHTTP2_FLAG_NONE, ex->h2.stream_id, H2_UPLOAD_WINDOW);
        }
        grant(h, ex);
    } else if (list_empty(&ex->h2.throttled)) {
        list_add_tail(&h->throttled, &ex->h2.throttled);
        deadline_drop(&ex->deadline); /* the client is not to blame for the wait */
    }
}

void h2_room(struct conn *c)
{
    struct h2 *h = c->h2;

    if (h == NULL) {
        return;
    }
    while (!list_empty(&h->throttled) && c->room.bodies <= room_conn_high(c->server)) {
        grant(h, list_entry(h->throttled.next, struct exchange, h2.throttled));
    }
    if (h->upload != NULL && !list_empty(&h->upload->h2.throttled) && may_have_more(h, h->upload)) {
        grant(h, h->upload);
    }
}

/* The upload is complete or gone: the next oldest stream takes its place. */
static void upload_ends(struct h2 *h, const struct exchange *ex)
{
    if (h->upload == ex) {
        h->upload = list_empty(&h->throttled)
            ? NULL
            : list_entry(h->throttled.next, struct exchange, h2.throttled);
        h2_room(h->conn);
    }
}

static const struct transport transport = {
    .respond = respond, .wake = wake, .room = h2_room, .abort = abort_exchange};

/* ---- floods of useless frames ----
 *
 * A useless frame takes a token from a bucket. Time refills the bucket, and so does each DATA frame
 * of a response, since clients answer it with WINDOW_UPDATE and PING. */

/* Takes tokens. Returns 0 for nghttp2's callbacks, or an error without a token left. The error ends
 * the session: nghttp2 reads no further frame. */
static int take(struct h2 *h, double tokens)
{
    uint64_t now = uv_now(h->conn->server->loop);

    h->glitches += (double)(now - h->glitches_ms) * (double)H2_GLITCHES_PER_S / 1000;
    h->glitches = MIN(h->glitches, (double)H2_GLITCHES_BURST);
    h->glitches_ms = now;
    h->glitches -= tokens;
    if (h->glitches >= 0) {
        return 0;
    }
    h->flooded = true;
    log_warn("closes a connection: too many useless HTTP/2 frames peer=%s", h->conn->peer);
    (void)nghttp2_session_terminate_session(h->session, NGHTTP2_ENHANCE_YOUR_CALM);
    return NGHTTP2_ERR_CALLBACK_FAILURE;
}

static int h2_glitch(struct h2 *h)
{
    h->conn->server->counters.glitches++;
    return take(h, 1);
}

/* Clients cancel calls by a reset, often thousands at once: all watches, or all calls that wait for
 * a leader. An attack resets its requests as soon as they are sent. */
static int on_reset(struct h2 *h, int32_t stream_id)
{
    const struct exchange *ex = h2_exchange_of(h, stream_id);
    uint64_t begun_ns = ex != NULL ? ex->begun_ns : 0;
    bool is_late = begun_ns != 0 && uv_hrtime() - begun_ns > H2_RESET_SOON_MS * (uint64_t)1000000;

    return is_late ? 0 : take(h, 1.0 / (double)H2_RESETS_PER_GLITCH);
}

/* nghttp2 visits all streams for a SETTINGS or GOAWAY frame. Clients send such frames rarely, and
 * at least a round trip apart. */
static int on_sweep(struct h2 *h)
{
    bool is_flood = h->n_streams > H2_STREAMS_PER_GLITCH && ++h->sweeps > H2_SWEEPS_READ_MAX;

    return take(
        h, is_flood ? H2_GLITCHES_BURST + 1 : (double)h->n_streams / (double)H2_STREAMS_PER_GLITCH);
}

static int on_begin_frame(
    nghttp2_session *session _unused_, const nghttp2_frame_hd *hd, void *user_data)
{
    struct h2 *h = user_data;

    switch (hd->type) {
    case NGHTTP2_HEADERS:
    case NGHTTP2_DATA:
        return 0; /* requests need no other frames */
    case NGHTTP2_RST_STREAM:
        return on_reset(h, hd->stream_id);
    case NGHTTP2_SETTINGS:
    case NGHTTP2_GOAWAY:
        return on_sweep(h) < 0 ? NGHTTP2_ERR_CALLBACK_FAILURE : h2_glitch(h);
    default:
        return h2_glitch(h);
    }
}

/* ---- callbacks ---- */

static int on_begin_headers(nghttp2_session *session, const nghttp2_frame *frame, void *user_data)
{
    struct h2 *h = user_data;
    struct exchange *ex;

    if (frame->hd.type != NGHTTP2_HEADERS || frame->headers.cat != NGHTTP2_HCAT_REQUEST) {
        return 0;
    }
    /* The GOAWAY tells the client to send this request elsewhere. nghttp2 would accept the request
     * until that frame has left its queue. */
    if (h->draining) {
        reset(h, frame->hd.stream_id, NGHTTP2_REFUSED_STREAM);
        return 0;
    }
    ex = exchange_new(h->conn, &transport);
    if (++h->n_streams > h->n_streams_peak) { /* counts until the connection ends */
        h->n_streams_peak++;
        budget_resize(h->server->budgets, h->conn->budget_id, BUDGET_STREAMS, 0, H2_TABLE_BYTES);
    }
    ex->h2.stream_id = frame->hd.stream_id;
    deadline_set(&ex->server->deadlines, &ex->deadline, HEADER_TIMEOUT_MS);
    (void)nghttp2_session_set_stream_user_data(session, ex->h2.stream_id, ex);
    return 0;
}

static int on_header(nghttp2_session *session _unused_, const nghttp2_frame *frame,
    const uint8_t *name, size_t name_len, const uint8_t *value, size_t value_len,
    uint8_t flags _unused_, void *user_data)
{
    struct h2 *h = user_data;
    struct exchange *ex = h2_exchange_of(h, frame->hd.stream_id);
    struct bytes n = bytes_make(name, name_len), v = bytes_make(value, value_len);

    if (ex == NULL || ex->service != NULL) {
        return 0; /* a refused stream, or trailers, which have no meaning here */
    }
    ex->h2.header_bytes += name_len + value_len + 32; /* as in RFC 9113, section 6.5.2 */
    if (ex->h2.header_bytes > HEADER_BYTES_MAX) {
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    }
    if (bytes_eq(n, BYTES_LITERAL(":path"))) {
        if (ex->path.len != 0 || v.len == 0 || v.data[0] != '/') {
            return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
        }
        exchange_target(ex, v);
    } else {
        exchange_header(ex, n, v);
    }
    return 0;
}

static int on_frame(nghttp2_session *session _unused_, const nghttp2_frame *frame, void *user_data)
{
    struct h2 *h = user_data;
    bool is_glitch = false;
    struct exchange *ex;

    switch (frame->hd.type) {
    case NGHTTP2_HEADERS:
        ex = h2_exchange_of(h, frame->hd.stream_id);
        if (ex != NULL && ex->service == NULL) {
            if (ex->path.len == 0) {
                reset(h, frame->hd.stream_id, NGHTTP2_PROTOCOL_ERROR);
                return h2_glitch(h);
            }
            exchange_route(ex);
        }
        break;
    case NGHTTP2_DATA:
        ex = h2_exchange_of(h, frame->hd.stream_id);
        is_glitch = frame->hd.length == 0 && (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) == 0;
        break;
    case NGHTTP2_SETTINGS:
        h->established = true;
        return 0;
    default:
        return 0;
    }
    if (ex != NULL && (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0) {
        exchange_input_end(ex);
        list_del(&ex->h2.throttled); /* it needs no more window updates */
        upload_ends(h, ex);
    }
    return is_glitch ? h2_glitch(h) : 0;
}

static int on_data(nghttp2_session *session, uint8_t flags _unused_, int32_t stream_id,
    const uint8_t *data, size_t n, void *user_data)
{
    struct exchange *ex = h2_exchange_of(user_data, stream_id);

    (void)nghttp2_session_consume_connection(session, n);
    if (ex == NULL) {
        (void)nghttp2_session_consume_stream(session, stream_id, n);
        return 0;
    }
    if (ex->done) {
        ex->h2.unwanted_bytes += n;
        if (ex->h2.unwanted_bytes > H2_STREAM_WINDOW) {
            reset(user_data, stream_id, NGHTTP2_NO_ERROR);
        }
    } else {
        exchange_input(ex, bytes_make(data, n));
    }
    throttle(user_data, ex, n);
    return 0;
}

/* The response may be complete before the request, after an early error. RFC 9113 section 8.1
 * allows a reset now, but some clients would lose the response. So the client gets time to end the
 * request. */
static int on_frame_sent(
    nghttp2_session *session _unused_, const nghttp2_frame *frame, void *user_data)
{
    struct h2 *h = user_data;
    struct exchange *ex;

    h->conn->turn_write += H2_FRAME_WEIGHT;
    if ((frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA) ||
        (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) == 0) {
        return 0;
    }
    ex = h2_exchange_of(h, frame->hd.stream_id);
    if (ex != NULL && !ex->in_done) {
        deadline_set(&ex->server->deadlines, &ex->deadline, LINGER_MS);
    }
    return 0;
}

static int on_stream_close(
    nghttp2_session *session, int32_t stream_id, uint32_t code _unused_, void *user_data)
{
    struct h2 *h = user_data;
    struct exchange *ex = h2_exchange_of(h, stream_id);

    if (ex != NULL) {
        (void)nghttp2_session_set_stream_user_data(session, stream_id, NULL);
        list_del(&ex->h2.throttled);
        upload_ends(h, ex);
        exchange_free(ex);
        h->n_streams--;
        if (list_empty(&h->conn->exchanges)) {
            conn_update_deadline(h->conn);
        }
    }
    return 0;
}

static int on_invalid_frame(nghttp2_session *session _unused_, const nghttp2_frame *frame _unused_,
    int error _unused_, void *user_data)
{
    return h2_glitch(user_data);
}

/* ---- session ---- */

static void begin_session(struct h2 *h)
{
    nghttp2_option *option;
    nghttp2_session_callbacks *cb;
    int r = nghttp2_session_callbacks_new(&cb);

    decree_assert(r == 0);
    nghttp2_session_callbacks_set_on_begin_frame_callback(cb, on_begin_frame);
    nghttp2_session_callbacks_set_on_begin_headers_callback(cb, on_begin_headers);
    nghttp2_session_callbacks_set_on_header_callback(cb, on_header);
    nghttp2_session_callbacks_set_on_frame_recv_callback(cb, on_frame);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(cb, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(cb, on_stream_close);
    nghttp2_session_callbacks_set_on_invalid_frame_recv_callback(cb, on_invalid_frame);
    nghttp2_session_callbacks_set_on_frame_send_callback(cb, on_frame_sent);
    nghttp2_session_callbacks_set_send_data_callback(cb, on_send_data);
    r = nghttp2_option_new(&option);
    decree_assert(r == 0);
    nghttp2_option_set_no_closed_streams(option, 1);
    nghttp2_option_set_no_auto_window_update(option, 1);
    /* nghttp2's own checks refuse the ":authority: http://host:port" of etcdctl 3.4. They protect
     * proxies against requests with two meanings. That danger does not exist here: requests are not
     * passed on, content-length is ignored, and on_header takes each pseudo-header only once. */
    nghttp2_option_set_no_http_messaging(option, 1);
    nghttp2_option_set_max_outbound_ack(option, H2_OUTBOUND_ACKS_MAX);
    nghttp2_option_set_max_settings(option, H2_SETTINGS_MAX);
    nghttp2_option_set_max_continuations(option, H2_CONTINUATIONS_MAX);
    nghttp2_option_set_stream_reset_rate_limit(option, UINT64_MAX, 0); /* on_reset counts */
    r = nghttp2_session_server_new2(&h->session, cb, h, option);
    decree_assert(r == 0);
    nghttp2_session_callbacks_del(cb);
    nghttp2_option_del(option);
}

struct h2 *h2_new(struct conn *c)
{
    static const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, H2_STREAM_WINDOW},
        {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, HEADER_BYTES_MAX},
        /* no priorities: RFC 9113 has dropped them, and gRPC never used them */
        {NGHTTP2_SETTINGS_NO_RFC7540_PRIORITIES, 1},
    };
    struct h2 *h = xcalloc(1, sizeof(*h));
    int r;

    h->conn = c;
    h->server = c->server;
    list_init(&h->throttled);
    h->glitches = H2_GLITCHES_BURST;
    h->glitches_ms = uv_now(c->server->loop);
    h->frame_at = HEAD_BYTES; /* the preface counts as the rest of a frame */
    h->frame_len = HEAD_BYTES + NGHTTP2_CLIENT_MAGIC_LEN;
    begin_session(h);
    r = nghttp2_submit_settings(h->session, NGHTTP2_FLAG_NONE, settings, ARRAY_SIZE(settings));
    decree_assert(r == 0);
    r = nghttp2_session_set_local_window_size(
        h->session, NGHTTP2_FLAG_NONE, 0, H2_CONNECTION_WINDOW);
    decree_assert(r == 0);
    conn_mark_dirty(c);
    return h;
}

static void free_session(uv_work_t *work)
{
    nghttp2_session_del(container_of(work, struct h2, work)->session);
}

static void on_session_freed(uv_work_t *work, int status _unused_)
{
    struct h2 *h = container_of(work, struct h2, work);

    http_server_unref(h->server);
    free(h);
}

struct h2 *h2_free(struct h2 *h)
{
    if (h == NULL) {
        return NULL;
    }
    list_del(&h->throttled); /* the exchanges live longer than the session */
    h->conn = NULL;
    if (h2_has_many_streams(h)) { /* nghttp2 frees them in one piece */
        http_server_ref(h->server);
        (void)uv_queue_work(h->server->loop, &h->work, free_session, on_session_freed);
    } else {
        nghttp2_session_del(h->session);
        free(h);
    }
    return NULL;
}

/* ---- input and output ---- */

/* A frame has a deadline, and nghttp2 does not tell whether it waits for the rest of a frame. */
static void follow_frames(struct h2 *h, struct bytes b)
{
    while (b.len > 0) {
        size_t at = h->frame_at == h->frame_len ? 0 : h->frame_at;
        size_t n = MIN(b.len, (at < HEAD_BYTES ? (size_t)HEAD_BYTES : h->frame_len) - at);

        if (at < HEAD_BYTES) {
            memcpy(h->head + at, b.data, n);
            h->frame_len =
                HEAD_BYTES + ((size_t)h->head[0] << 16 | (size_t)h->head[1] << 8 | h->head[2]);
        }
        h->frame_at = at + n;
        b = bytes_skip(b, n);
    }
}

int h2_feed(struct h2 *h, struct bytes b)
{
    ssize_t n;

    h->sweeps = 0;
    follow_frames(h, b);
    n = nghttp2_session_mem_recv(h->session, b.data, b.len);
    if (n < 0 && !h->flooded) {
        log_info("closes a connection: broken HTTP/2: %s peer=%s", nghttp2_strerror((int)n),
            h->conn->peer);
    }
    /* Each new frame gets the full time: all reads of an upload may end within frames. */
    if (h2_is_in_frame(h) && h->frame_at <= b.len && h->conn->state == CONN_H2) {
        conn_renew_deadline(h->conn);
    }
    conn_mark_dirty(h->conn);
    return n < 0 || h->flooded ? -EPROTO : 0;
}

int h2_pull(struct h2 *h)
{
    while (may_send(h->conn)) {
        const uint8_t *data;
        ssize_t n = nghttp2_session_mem_send(h->session, &data);

        if (n < 0) {
            return -EPROTO;
        }
        if (n == 0) {
            break;
        }
        segq_append(&h->conn->out, data, (size_t)n);
    }
    if (h->conn->state == CONN_H2 && nghttp2_session_want_read(h->session) == 0 &&
        nghttp2_session_want_write(h->session) == 0) {
        conn_finish(h->conn);
    }
    return 0;
}

bool h2_has_many_streams(const struct h2 *h)
{
    return h != NULL && h->n_streams > H2_STREAMS_FEW;
}

bool h2_is_established(const struct h2 *h)
{
    return h->established;
}

bool h2_is_in_frame(const struct h2 *h)
{
    uint8_t type = h->head[3];

    return h->established &&
        (h->frame_at != h->frame_len ||
            ((type == NGHTTP2_HEADERS || type == NGHTTP2_CONTINUATION) &&
                (h->head[4] & NGHTTP2_FLAG_END_HEADERS) == 0));
}

void h2_drain(struct h2 *h)
{
    if (h->draining) {
        conn_close(h->conn); /* the client had the time between the two calls */
        return;
    }
    h->draining = true;
    (void)nghttp2_submit_goaway(h->session, NGHTTP2_FLAG_NONE,
        nghttp2_session_get_last_proc_stream_id(h->session), NGHTTP2_NO_ERROR, NULL, 0);
    conn_mark_dirty(h->conn);
}
