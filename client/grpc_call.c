/* Headers, messages and trailers of a call (the specification "gRPC over HTTP2").
 *
 * nghttp2's callbacks only copy bytes and put calls on the list `ready`. They find a call by its
 * stream, which may outlive the call. grpc_session_dispatch runs the owners' callbacks afterwards,
 * and the owners may start and abort calls there. */
#include "grpc_call.h"

#include <curl/curl.h>
#include <errno.h>

#include "grpc.h"
#include "grpc_message.h"
#include "release.h"
#include "v3.h"

/* HTTP/2's default of 64 KiB would allow only 640 KiB/s at a round trip of 100 ms. */
enum { WINDOW_BYTES = 4 * 1024 * 1024 };
enum { HTTP_UNSUPPORTED_TYPE = 415 };

static bool is_json(const struct grpc_call *call)
{
    return call->spec.json_path != NULL;
}

static void set_ready(struct grpc_call *call)
{
    if (list_empty(&call->ready_link)) {
        list_add_tail(&call->session->ready, &call->ready_link);
    }
}

static void note_progress(struct grpc_call *call)
{
    if (call->spec.http.limits_silence) {
        call->since_ms = call->session->now_ms;
    }
}

void grpc_call_end(struct grpc_call *call, const char *error)
{
    if (!call->is_done) {
        call->is_done = true;
        call->result.error = error;
        set_ready(call);
    }
}

/* ---- the request ---- */

struct grpc_call *grpc_call_new(struct grpc_session *s, const struct grpc_spec *spec)
{
    struct grpc_call *call = xcalloc(1, sizeof(*call));

    *call = (struct grpc_call){.session = s, .spec = *spec, .code = -1};
    call->token = spec->http.token != NULL ? xstrdup(spec->http.token) : NULL;
    list_init(&call->ready_link);
    list_add_tail(&s->calls, &call->link);
    if (is_json(call)) {
        strbuf_append_str(&call->out, spec->http.body);
    } else if (!json_is_array(spec->body)) {
        grpc_message_write(spec->method->request, spec->body, &call->out);
    }
    v3_for_each (message, spec->body) {
        grpc_message_write(spec->method->request, message, &call->out);
    }
    return call;
}

void grpc_call_free(struct grpc_call *call)
{
    nghttp2_session *h2 = call->session->h2;

    /* A closed stream takes no user data, and needs no reset. */
    if (call->stream > 0 && nghttp2_session_set_stream_user_data(h2, call->stream, NULL) == 0) {
        (void)nghttp2_submit_rst_stream(h2, NGHTTP2_FLAG_NONE, call->stream, NGHTTP2_CANCEL);
    }
    list_del(&call->link);
    list_del(&call->ready_link);
    strbuf_deinit(&call->out);
    strbuf_deinit(&call->in);
    json_decref(call->answer);
    curl_free(call->text);
    free(call->token);
    free(call);
}

static ssize_t on_body_wanted(nghttp2_session *h2, int32_t stream, uint8_t *to, size_t room,
    uint32_t *flags, nghttp2_data_source *source _unused_, void *data _unused_)
{
    struct grpc_call *call = nghttp2_session_get_stream_user_data(h2, stream);
    size_t n = call != NULL ? MIN(room, call->out.len - call->out_done) : 0;

    if (n == 0) {
        return NGHTTP2_ERR_DEFERRED;
    }
    memcpy(to, call->out.data + call->out_done, n);
    call->out_done += n;
    call->result.sent = true;
    note_progress(call);
    if (call->out_done == call->out.len && (is_json(call) || !call->spec.method->stays_open)) {
        *flags |= NGHTTP2_DATA_FLAG_EOF;
    }
    return (ssize_t)n;
}

static nghttp2_nv header(const char *name, const char *value)
{
    return (nghttp2_nv){(uint8_t *)name, (uint8_t *)value, strlen(name), strlen(value), 0};
}

static bool is_page(const struct grpc_call *call)
{
    return is_json(call) && v3_is_page(call->spec.json_path);
}

/* The caller's. */
static char *path_of(const struct grpc_call *call)
{
    if (!is_json(call)) {
        return xstrdup(call->spec.method->path);
    }
    return xasprintf("%s%s", is_page(call) ? "" : "/v3", call->spec.json_path);
}

void grpc_call_submit(struct grpc_call *call, const char *url)
{
    const char *token_name = is_json(call) ? "authorization" : "token";
    const nghttp2_data_provider body = {.read_callback = on_body_wanted};
    _cleanup_free_ char *path = path_of(call);
    const nghttp2_nv headers[] = {
        header(":method", is_page(call) ? "GET" : "POST"),
        header(":scheme", address_is_tls(url) ? "https" : "http"),
        header(":authority", strrchr(url, '/') + 1),
        header(":path", path),
        header("content-type", is_json(call) ? "application/json" : "application/grpc"),
        header("te", "trailers"),
        header("user-agent", release_user_agent),
        header(token_name, call->token != NULL ? call->token : ""),
    };

    call->since_ms = call->session->now_ms;
    call->stream = nghttp2_submit_request(
        call->session->h2, NULL, headers, ARRAY_SIZE(headers) - (call->token == NULL), &body, call);
    if (call->stream < 0) {
        grpc_call_end(call, nghttp2_strerror(call->stream));
    }
}

/* ---- the response ---- */

/* nghttp2 ends name and value with a NUL. */
static int on_header(nghttp2_session *h2, const nghttp2_frame *frame, const uint8_t *name_bytes,
    size_t name_len, const uint8_t *value_bytes, size_t value_len _unused_, uint8_t flags _unused_,
    void *data _unused_)
{
    struct grpc_call *call = nghttp2_session_get_stream_user_data(h2, frame->hd.stream_id);
    struct bytes name = bytes_make(name_bytes, name_len);
    const char *value = (const char *)value_bytes;

    if (call == NULL) {
        return 0;
    }
    call->result.answered = true;
    if (bytes_is(name, ":status")) {
        call->result.status = strtol(value, NULL, 10);
    } else if (bytes_is(name, "content-type")) {
        call->is_grpc = bytes_starts_with(bytes_str(value), BYTES_LITERAL("application/grpc"));
    } else if (bytes_is(name, "grpc-status")) {
        unsigned long code = strtoul(value, NULL, 10);

        call->code = code < GRPC_CODES ? (int)code : GRPC_UNKNOWN;
    } else if (bytes_is(name, "grpc-message") && call->text == NULL) {
        call->text = curl_easy_unescape(NULL, value, 0, NULL);
    }
    return 0;
}

static int on_data(nghttp2_session *h2, uint8_t flags _unused_, int32_t stream,
    const uint8_t *bytes, size_t n, void *data _unused_)
{
    struct grpc_call *call = nghttp2_session_get_stream_user_data(h2, stream);

    if (call != NULL && (call->is_grpc || is_json(call))) {
        strbuf_append(&call->in, bytes, n);
        note_progress(call);
        set_ready(call);
    }
    return 0;
}

static int on_frame(nghttp2_session *h2, const nghttp2_frame *frame, void *data)
{
    struct grpc_call *call = nghttp2_session_get_stream_user_data(h2, frame->hd.stream_id);
    struct grpc_session *s = data;

    s->is_greeted = true; /* nghttp2 demands SETTINGS first */
    s->is_uploading |=
        call != NULL && call->spec.http.limits_silence && frame->hd.type == NGHTTP2_WINDOW_UPDATE;
    if (call != NULL && (frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA) &&
        (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0) {
        grpc_call_end(call, NULL);
    }
    return 0;
}

static int on_stream_closed(
    nghttp2_session *h2, int32_t stream, uint32_t error, void *data _unused_)
{
    struct grpc_call *call = nghttp2_session_get_stream_user_data(h2, stream);

    if (call != NULL) {
        call->result.sent =
            call->result.sent && error != NGHTTP2_REFUSED_STREAM; /* RFC 9113, 8.7 */
        grpc_call_end(call, "the member has broken off the call");
    }
    return 0;
}

void grpc_session_init(struct grpc_session *s)
{
    static const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_ENABLE_PUSH, 0}, {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, WINDOW_BYTES}};
    nghttp2_session_callbacks *callbacks;

    *s = (struct grpc_session){0};
    list_init(&s->calls);
    list_init(&s->ready);
    if (nghttp2_session_callbacks_new(&callbacks) != 0) {
        decree_fatal("out of memory in nghttp2");
    }
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_closed);
    if (nghttp2_session_client_new(&s->h2, callbacks, s) != 0 ||
        nghttp2_submit_settings(s->h2, NGHTTP2_FLAG_NONE, settings, ARRAY_SIZE(settings)) != 0 ||
        nghttp2_session_set_local_window_size(s->h2, NGHTTP2_FLAG_NONE, 0, 2 * WINDOW_BYTES) != 0) {
        decree_fatal("out of memory in nghttp2");
    }
    nghttp2_session_callbacks_del(callbacks);
}

/* ---- the owners ---- */

/* Returns false when the owner has aborted the call. */
static bool take_messages(struct grpc_call *call)
{
    const struct grpc_spec *spec = &call->spec;
    struct bytes rest = strbuf_bytes(&call->in);
    json_t *m;
    int rc;

    while ((rc = grpc_message_read(spec->method->response, &rest, spec->http.body_max, &m)) == 0) {
        json_auto_t *answer = spec->method->streams_replies ? json_pack("{s:o}", "result", m) : m;

        if (call->answer != NULL) {
            break;
        }
        call->is_streaming = spec->on_message != NULL;
        if (!call->is_streaming) {
            call->answer = json_incref(answer);
        } else if (!spec->on_message(spec->http.data, answer)) {
            return false;
        }
    }
    if (rc != -EAGAIN) {
        call->is_done = true;
        call->result.too_large = rc == -EMSGSIZE;
        call->result.error = "it sends what is not a v3 message";
    } else if (rest.len < call->in.len) {
        struct strbuf used = call->in; /* a watch keeps no large buffer */

        strbuf_init(&call->in);
        strbuf_append_bytes(&call->in, rest);
        strbuf_deinit(&used);
    }
    return true;
}

/* As take_messages. An error is no stream. */
static bool take_json(struct grpc_call *call)
{
    const struct v3_http_spec *spec = &call->spec.http;
    size_t used;

    if (call->in.len > spec->body_max) {
        call->is_done = call->result.too_large = true;
        call->result.error = "the reply is too long";
        return true;
    }
    if (spec->on_data == NULL || call->result.status != 200 || call->in.len == 0) {
        return true;
    }
    call->is_streaming = true;
    used = spec->on_data(spec->data, strbuf_bytes(&call->in));
    if (used == SIZE_MAX) {
        return false;
    }
    call->in.len -= used;
    memmove(call->in.data, call->in.data + used, call->in.len);
    return true;
}

static void finish(struct grpc_call *call)
{
    struct v3_http_result *result = &call->result;

    if (is_json(call)) {
        /* A proxy that passes only gRPC on. */
        result->is_other_protocol |= call->is_grpc || result->status == HTTP_UNSUPPORTED_TYPE;
        result->body = strbuf_bytes(&call->in);
        call->spec.http.on_done(call->spec.http.data, result);
        grpc_call_free(call);
        return;
    }
    if (call->code > GRPC_OK && result->error == NULL) {
        json_decref(call->answer);
        call->answer =
            json_pack("{s:i, s:o*}", "code", call->code, "message", json_string(call->text));
        result->status = grpc_statuses[call->code].http;
    } else if (call->is_grpc && call->code < 0 && result->error == NULL) {
        result->error = "the answer has no gRPC status; does a proxy drop trailers?";
    }
    call->spec.on_done(call->spec.http.data, result, call->answer);
    grpc_call_free(call);
}

void grpc_session_dispatch(struct grpc_session *s)
{
    while (!list_empty(&s->ready)) {
        struct grpc_call *call = list_entry(s->ready.next, struct grpc_call, ready_link);

        list_del(&call->ready_link);
        if ((is_json(call) ? take_json(call) : take_messages(call)) && call->is_done) {
            finish(call);
        }
    }
}
