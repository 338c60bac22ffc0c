/* HTTP/2 with nghttp2's memory interface: h2_feed turns frames into exchanges, h2_pull turns their
 * responses into frames. Windows limit the request bodies in memory, and a token bucket limits
 * frames which only cost time. h2_loan.c gives the bytes to nghttp2. */
#include "h2.h"

#include <errno.h>
#include <stdio.h>

#include "h2_impl.h"
#include "v2.h"

enum { NV_MAX = 4 };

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
    list[n] = nv("grpc-status", grpc_statuses[ex->grpc_status].number);
    list[n++].flags |= NGHTTP2_NV_FLAG_NO_COPY_VALUE;
    list[n++] = nv("grpc-message", ex->grpc_message != NULL ? ex->grpc_message : "");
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
    if (ex->out.n_estimates != 0) {
        if (list_empty(&ex->measuring)) {
            list_add_tail(&ex->conn->h2->measuring, &ex->measuring);
        }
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
    h->glitches += H2_GLITCHES_DATA;
    segq_append(&h->conn->out, head, 9);
    exchange_pull(ex, n);
    exchange_pulled(ex, n);
    return 0;
}

/* A gRPC error is a single frame: headers with the trailers in them. */
static void respond(struct exchange *ex)
{
    struct h2 *h = ex->conn->h2;
    nghttp2_data_provider provider = {.source.ptr = ex, .read_callback = on_data_source};
    bool trailers_only = ex->is_grpc && ex->grpc_status != 0 && ex->out.bytes == 0;
    char status[4] = "200", length[24];
    nghttp2_nv list[NV_MAX + 1 + EXTRA_HEADERS_MAX];
    size_t n = 0;

    if (h2_is_put_off(ex, respond)) {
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
        if (ex->out.n_estimates == 0) {
            (void)snprintf(length, sizeof(length), "%zu", ex->out.bytes);
            list[n++] = nv("content-length", length);
        }
        if (ex->allow != NULL) {
            list[n++] = nv("allow", ex->allow);
        }
    }
    if (ex->verb == VERB_HEAD) {
        segq_clear(&ex->out);
    }
    if (nghttp2_submit_response(h->session, ex->stream_id, list, n,
            trailers_only || ex->verb == VERB_HEAD ? NULL : &provider) < 0) {
        log_debug("drops a response: its stream has ended stream=%d peer=%s", ex->stream_id,
            ex->conn->peer);
    }
    conn_mark_dirty(ex->conn);
}

static void wake(struct exchange *ex)
{
    if (h2_is_put_off(ex, wake)) {
        return;
    }
    /* If the stream is not deferred, this fails and nghttp2 asks for the data anyway. */
    (void)nghttp2_session_resume_data(ex->conn->h2->session, ex->stream_id);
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
    if (h2_is_put_off(ex, abort_exchange)) {
        return;
    }
    /* NO_ERROR says that the response is complete (RFC 9113, section 8.1). */
    if (nghttp2_session_get_stream_local_close(ex->conn->h2->session, ex->stream_id) == 1) {
        code = NGHTTP2_NO_ERROR;
    }
    if (ex->service == NULL) {
        (void)nghttp2_session_terminate_session(ex->conn->h2->session, code);
        conn_mark_dirty(ex->conn);
        return;
    }
    reset(ex->conn->h2, ex->stream_id, code);
}

/* ---- windows ----
 *
 * If request bodies of a connection need too much memory, its streams get no window updates. But
 * then none of them might ever be complete, so the oldest stream still gets them (`upload`). The
 * window of the connection is always updated, since it also limits that stream. */

static bool waits_for_body(const struct exchange *ex)
{
    return !ex->in_done && !ex->done &&
        (ex->service == &v2_service ||
            (ex->rpc.method != NULL && !method_is_stream(ex->rpc.method)));
}

static void grant(struct h2 *h, struct exchange *ex)
{
    if (!list_empty(&ex->throttled) && waits_for_body(ex)) {
        deadline_set(&ex->api->deadlines, &ex->deadline, BODY_TIMEOUT_MS);
    }
    list_del(&ex->throttled);
    (void)nghttp2_session_consume_stream(h->session, ex->stream_id, ex->unconsumed);
    ex->unconsumed = 0;
    conn_mark_dirty(h->conn);
}

static bool may_have_more(const struct h2 *h, const struct exchange *ex)
{
    return h->conn->bodies <= api_conn_high(h->conn->api) ||
        (h->upload == ex && list_empty(&h->conn->queued) && list_empty(&h->conn->waiting));
}

static void throttle(struct h2 *h, struct exchange *ex, size_t n)
{
    ex->unconsumed += n;
    if (!waits_for_body(ex)) {
        grant(h, ex); /* a watch stream may never end: as the upload it would stop all others */
        return;
    }
    if (h->upload == NULL) {
        h->upload = ex;
    }
    if (may_have_more(h, ex)) {
        grant(h, ex);
    } else if (list_empty(&ex->throttled)) {
        list_add_tail(&h->throttled, &ex->throttled);
        deadline_drop(&ex->deadline); /* the client is not to blame for the wait */
    }
}

void h2_room(struct conn *c)
{
    struct h2 *h = c->h2;

    if (h == NULL || h->loan != NULL) {
        return; /* conn_flush asks again after the loan */
    }
    while (!list_empty(&h->throttled) && c->bodies <= api_conn_high(c->api)) {
        grant(h, list_entry(h->throttled.next, struct exchange, throttled));
    }
    if (h->upload != NULL && !list_empty(&h->upload->throttled) && may_have_more(h, h->upload)) {
        grant(h, h->upload);
    }
}

/* The upload is complete or gone: the next oldest stream takes its place. */
static void upload_ends(struct h2 *h, const struct exchange *ex)
{
    if (h->upload == ex) {
        h->upload = list_empty(&h->throttled)
            ? NULL
            : list_entry(h->throttled.next, struct exchange, throttled);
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
    uint64_t now = uv_now(h->conn->api->loop);

    h->glitches += (double)(now - h->glitches_ms) * H2_GLITCHES_PER_S / 1000;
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

int h2_glitch(struct h2 *h)
{
    h->conn->api->counters.glitches++;
    return take(h, 1);
}

/* Clients cancel calls by a reset, often thousands at once: all watches, or all calls that wait for
 * a leader. An attack resets its requests as soon as they are sent. */
static int on_reset(struct h2 *h, int32_t stream_id)
{
    const struct exchange *ex = h2_exchange_of(h, stream_id);
    uint64_t begun_ns = ex != NULL ? ex->rpc.begun_ns : 0;
    bool is_late = begun_ns != 0 && uv_hrtime() - begun_ns > H2_RESET_SOON_MS * (uint64_t)1000000;

    return is_late ? 0 : take(h, 1.0 / H2_RESETS_PER_GLITCH);
}

/* nghttp2 visits all streams for a SETTINGS or GOAWAY frame. Clients send such frames rarely, and
 * at least a round trip apart. */
static int on_sweep(struct h2 *h)
{
    bool is_flood = h->n_streams > H2_STREAMS_PER_GLITCH && ++h->sweeps > H2_SWEEPS_READ_MAX;

    return take(h, is_flood ? H2_GLITCHES_BURST + 1 : (double)h->n_streams / H2_STREAMS_PER_GLITCH);
}

int h2_count_frame(struct h2 *h, uint8_t type, int32_t stream_id)
{
    switch (type) {
    case NGHTTP2_HEADERS:
    case NGHTTP2_DATA:
        return 0; /* requests need no other frames */
    case NGHTTP2_RST_STREAM:
        return on_reset(h, stream_id);
    case NGHTTP2_SETTINGS:
    case NGHTTP2_GOAWAY:
        return on_sweep(h) < 0 ? NGHTTP2_ERR_CALLBACK_FAILURE : h2_glitch(h);
    default:
        return h2_glitch(h);
    }
}

/* ---- callbacks ---- During a loan they run in the worker, and must leave the connection alone. */

static int on_begin_frame(
    nghttp2_session *session _unused_, const nghttp2_frame_hd *hd, void *user_data)
{
    struct h2 *h = user_data;

    return h->loan != NULL ? 0 : h2_count_frame(h, hd->type, hd->stream_id);
}

void h2_begin_exchange(struct h2 *h, int32_t stream_id)
{
    struct exchange *ex = exchange_new(h->conn, &transport);

    if (++h->n_streams > h->n_streams_peak) { /* counts until the connection ends */
        h->n_streams_peak++;
        budget_resize(h->api->budgets, h->conn->budget_id, BUDGET_STREAMS, 0, H2_TABLE_BYTES);
    }
    ex->stream_id = stream_id;
    deadline_set(&ex->api->deadlines, &ex->deadline, HEADER_TIMEOUT_MS);
    (void)nghttp2_session_set_stream_user_data(h->session, stream_id, ex);
}

static int on_begin_headers(
    nghttp2_session *session _unused_, const nghttp2_frame *frame, void *user_data)
{
    struct h2 *h = user_data;

    if (frame->hd.type != NGHTTP2_HEADERS || frame->headers.cat != NGHTTP2_HCAT_REQUEST) {
        return 0;
    }
    if (h->loan != NULL) {
        h->opened = frame->hd.stream_id;
    } else {
        h2_begin_exchange(h, frame->hd.stream_id);
    }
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
    ex->header_bytes += name_len + value_len + 32; /* as in RFC 9113, section 6.5.2 */
    if (ex->header_bytes > HEADER_BYTES_MAX) {
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    }
    if (bytes_eq(n, BYTES_LITERAL(":path"))) {
        if (ex->path.len != 0 || v.len == 0 || v.data[0] != '/') {
            return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
        }
        exchange_target(ex, v);
    } else if (bytes_eq(n, BYTES_LITERAL("content-length"))) {
        ex->in_expected = strtoul((const char *)value, NULL, 10); /* nghttp2 adds a NUL */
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

    if (h->loan != NULL) {
        /* The first SETTINGS comes before all streams. HEADERS that end here have no path. */
        return frame->hd.type != NGHTTP2_HEADERS
            ? 0
            : nghttp2_submit_rst_stream(
                  h->session, NGHTTP2_FLAG_NONE, frame->hd.stream_id, NGHTTP2_PROTOCOL_ERROR);
    }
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
        list_del(&ex->throttled); /* it needs no more window updates */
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
        ex->unwanted_bytes += n;
        if (ex->unwanted_bytes > H2_STREAM_WINDOW) {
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
        deadline_set(&ex->api->deadlines, &ex->deadline, LINGER_MS);
    }
    return 0;
}

static int on_stream_close(
    nghttp2_session *session, int32_t stream_id, uint32_t code _unused_, void *user_data)
{
    struct h2 *h = user_data;
    struct exchange *ex = h2_exchange_of(h, stream_id);

    decree_assert(h->loan == NULL); /* no byte of a loan belongs to an older stream */
    if (ex != NULL) {
        (void)nghttp2_session_set_stream_user_data(session, stream_id, NULL);
        list_del(&ex->throttled);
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
    return ((struct h2 *)user_data)->loan != NULL ? 0 : h2_glitch(user_data);
}

/* nghttp2 would visit all streams after it has sent a GOAWAY. After an error there is no need. */
static int before_frame_sent(
    nghttp2_session *session _unused_, const nghttp2_frame *frame, void *user_data)
{
    struct h2 *h = user_data;
    uint32_t payload[2];

    if (frame->hd.type != NGHTTP2_GOAWAY || frame->goaway.error_code == NGHTTP2_NO_ERROR ||
        h->n_streams <= h->api->h2_streams_loop) {
        return 0;
    }
    payload[0] = htonl((uint32_t)frame->goaway.last_stream_id);
    payload[1] = htonl(frame->goaway.error_code);
    segq_append(&h->conn->out, (uint8_t[H2_HEAD_BYTES]){0, 0, sizeof(payload), NGHTTP2_GOAWAY},
        H2_HEAD_BYTES);
    segq_append(&h->conn->out, payload, sizeof(payload));
    h->is_over = true;
    return NGHTTP2_ERR_CALLBACK_FAILURE;
}

/* ---- session ---- */

static void drop_spares(struct deadline *end)
{
    h2_heap_drop_spares(&container_of(end, struct api, h2_spares_end)->h2_heap);
}

bool h2_turn(struct api *api)
{
    if (api->h2_heap.n_spares != 0 && list_empty(&api->h2_spares_end.link) &&
        api->state != API_CLOSING) {
        deadline_set(&api->deadlines, &api->h2_spares_end, REQUESTS_POOLED_MS);
    }
    return h2_heap_turn(&api->h2_heap);
}

void h2_global_init(struct api *api)
{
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
    nghttp2_session_callbacks_set_before_frame_send_callback(cb, before_frame_sent);
    nghttp2_session_callbacks_set_on_frame_send_callback(cb, on_frame_sent);
    nghttp2_session_callbacks_set_send_data_callback(cb, on_send_data);
    api->h2_callbacks = cb;
    api->h2_streams_loop = H2_STREAMS_LOOP;
    deadline_init(&api->h2_spares_end, drop_spares);
    r = nghttp2_option_new(&api->h2_option);
    decree_assert(r == 0);
    nghttp2_option_set_no_closed_streams(api->h2_option, 1);
    nghttp2_option_set_no_auto_window_update(api->h2_option, 1);
    /* nghttp2's own checks refuse the ":authority: http://host:port" of etcdctl 3.4. They protect
     * proxies against requests with two meanings. That danger does not exist here: requests are not
     * passed on, content-length is a hint, and on_header takes each pseudo-header only once. */
    nghttp2_option_set_no_http_messaging(api->h2_option, 1);
    nghttp2_option_set_max_outbound_ack(api->h2_option, H2_OUTBOUND_ACKS_MAX);
    nghttp2_option_set_max_settings(api->h2_option, H2_SETTINGS_MAX);
    nghttp2_option_set_max_continuations(api->h2_option, H2_CONTINUATIONS_MAX);
    nghttp2_option_set_stream_reset_rate_limit(api->h2_option, UINT64_MAX, 0); /* on_reset counts */
}

void h2_global_deinit(struct api *api)
{
    nghttp2_session_callbacks_del(api->h2_callbacks);
    nghttp2_option_del(api->h2_option);
    h2_heap_deinit(&api->h2_heap);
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
    nghttp2_mem mem = h2_memory_init(&h->memory, &c->api->h2_heap);
    int r;

    h->conn = c;
    h->api = c->api;
    h->scan = h2_scan_make(c->api->h2_streams_loop);
    list_init(&h->throttled);
    list_init(&h->measuring);
    h->glitches = H2_GLITCHES_BURST;
    h->glitches_ms = uv_now(c->api->loop);
    r = nghttp2_session_server_new3(&h->session, c->api->h2_callbacks, h, c->api->h2_option, &mem);
    decree_assert(r == 0);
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

    h2_memory_take_back(&h->memory);
    api_handle_closed(h->api);
    free(h);
}

void h2_start_work(struct h2 *h, uv_work_cb run, uv_after_work_cb done)
{
    h2_memory_lend(&h->memory);
    h->api->handles++;
    (void)uv_queue_work(h->api->loop, &h->work, run, done);
}

struct h2 *h2_free(struct h2 *h)
{
    if (h == NULL) {
        return NULL;
    }
    list_del(&h->throttled); /* the exchanges live longer than the session */
    list_del(&h->measuring);
    strbuf_wipe(&h->input);
    strbuf_deinit(&h->input);
    h->conn = NULL;
    if (h->loan != NULL) {
        return NULL; /* on_loan_over calls again */
    }
    if (h2_has_many_streams(h)) { /* nghttp2 frees them in one piece */
        h2_start_work(h, free_session, on_session_freed);
    } else {
        nghttp2_session_del(h->session);
        free(h);
    }
    return NULL;
}

/* ---- output ---- */

/* One slice for the first stream. The streams take turns. */
static void measure(struct h2 *h)
{
    struct exchange *ex = list_entry(h->measuring.next, struct exchange, measuring);

    list_del(&ex->measuring);
    (void)exchange_can_pull(ex);
    wake(ex);
}

int h2_pull(struct h2 *h)
{
    if (h->loan != NULL || h->is_over) {
        return 0;
    }
    while (may_send(h->conn)) {
        const uint8_t *data;
        ssize_t n = nghttp2_session_mem_send(h->session, &data);

        if (h->is_over) {
            conn_finish(h->conn);
            return 0;
        }
        if (n < 0) {
            return -EPROTO;
        }
        if (n == 0) {
            break;
        }
        segq_append(&h->conn->out, data, (size_t)n);
    }
    if (!list_empty(&h->measuring)) {
        measure(h);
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
    uint8_t type = h2_scan_type(&h->scan);

    return h->established &&
        (h->scan.at != h->scan.len ||
            ((type == NGHTTP2_HEADERS || type == NGHTTP2_CONTINUATION) &&
                (h->scan.head[4] & NGHTTP2_FLAG_END_HEADERS) == 0));
}

void h2_say_goodbye(struct h2 *h)
{
    (void)nghttp2_submit_goaway(h->session, NGHTTP2_FLAG_NONE,
        nghttp2_session_get_last_proc_stream_id(h->session), NGHTTP2_NO_ERROR, NULL, 0);
    conn_mark_dirty(h->conn);
}

void h2_drain(struct h2 *h)
{
    if (h->draining) {
        conn_close(h->conn); /* the client had the time between the two calls */
        return;
    }
    h->draining = true;
    if (h->loan == NULL) {
        h2_say_goodbye(h);
    }
}
