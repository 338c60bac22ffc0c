/* http-parser reads each request twice. The first pass follows the input as it arrives, and only
 * finds the end: the bytes stay in the stream, which limits the memory. The second pass sees the
 * whole request, and copies its parts. */
#include "gateway_http.h"

#include <http_parser.h>
#include <strings.h>

enum {
    HEAD_BYTES_MAX = 32 * 1024,
    WAITING_BYTES_MAX = 64 << 20, /* of all requests that wait for their replies */
    IDLE_MS = 2 * 60 * 1000,      /* Go's clients drop an idle connection after 90 s */
};

struct gateway_http {
    struct gateway_http_spec spec;
    struct gateway_streams *streams; /* owned */
    size_t waiting_bytes;
};

/* A connection's present request. Zeroed between requests. */
struct message {
    struct gateway_request request;
    struct gateway_http *server;
    struct gateway_stream *stream;
    http_parser parser;
    size_t scanned, counted;
    bool has_head, keeps_alive;
    struct strbuf head; /* the target, then names and values, with a NUL between them */
    struct strbuf body;
};

static void message_clear(struct message *m)
{
    if (m->server != NULL) {
        m->server->waiting_bytes -= m->counted;
    }
    strbuf_deinit(&m->head);
    strbuf_deinit(&m->body);
    *m = (struct message){0};
}

const char *gateway_request_header(struct gateway_request *r, const char *name)
{
    struct message *m = container_of(r, struct message, request);
    struct bytes rest = strbuf_bytes(&m->head);

    (void)bytes_cut(&rest, '\0');
    while (rest.len > 0) {
        struct bytes field = bytes_cut(&rest, '\0'), value = bytes_cut(&rest, '\0');

        if (strcasecmp((const char *)field.data, name) == 0) {
            return value.len > 0 ? (const char *)value.data : "";
        }
    }
    return NULL;
}

void gateway_reply(struct gateway_request *r, int status, const char *headers, struct bytes body)
{
    struct message *m = container_of(r, struct message, request);
    struct strbuf *out = gateway_stream_output(m->stream);

    strbuf_printf(out, "HTTP/1.1 %d %s\r\n%sContent-Length: %zu\r\n%s\r\n", status,
        http_status_str((enum http_status)status), headers, body.len,
        m->keeps_alive ? "" : "Connection: close\r\n");
    if (m->parser.method != HTTP_HEAD) {
        strbuf_append_bytes(out, body);
    }
    if (!m->keeps_alive) {
        gateway_stream_end(m->stream);
    }
    if (m->counted > 0) {
        gateway_stream_resume(m->stream);
    }
    message_clear(m);
}

void gateway_reply_text(struct gateway_request *r, int status, const char *fmt, ...)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    va_list ap;

    va_start(ap, fmt);
    strbuf_vprintf(&text, fmt, ap);
    va_end(ap);
    gateway_reply(r, status,
        "Content-Type: text/plain; charset=utf-8\r\nX-Content-Type-Options: nosniff\r\n",
        strbuf_bytes(&text));
}

/* ---- the second pass ---- */

static int on_text(http_parser *parser, const char *at, size_t len)
{
    struct message *m = parser->data;

    for (size_t i = 0; i < len; i++) {
        strbuf_append_char(&m->head, (char)((unsigned char)at[i] < ' ' ? ' ' : at[i]));
    }
    return 0;
}

static int on_field(http_parser *parser, const char *at, size_t len)
{
    struct message *m = parser->data;

    strbuf_append_char(&m->head, '\0');
    (void)on_text(parser, at, len);
    strbuf_append_char(&m->head, '\0');
    return 0;
}

static int on_body(http_parser *parser, const char *at, size_t len)
{
    struct message *m = parser->data;

    strbuf_append(&m->body, at, len);
    return 0;
}

static void copy_parts(struct message *m, struct bytes input)
{
    static const http_parser_settings settings = {.on_url = on_text,
        .on_header_field = on_field,
        .on_header_value = on_text,
        .on_body = on_body};
    http_parser parser = {.data = m};

    http_parser_init(&parser, HTTP_REQUEST);
    (void)http_parser_execute(&parser, &settings, (const char *)input.data, m->scanned);
    m->request.method = http_method_str((enum http_method)m->parser.method);
    m->request.target = strbuf_cstr(&m->head);
    m->request.body = strbuf_bytes(&m->body);
}

/* ---- the first pass ---- */

static int on_head(http_parser *parser)
{
    struct message *m = parser->data;
    bool has_length = (parser->flags & F_CONTENTLENGTH) != 0;

    m->has_head = true;
    return has_length && parser->content_length > m->server->spec.body_bytes_max ? -1 : 0;
}

static int on_complete(http_parser *parser)
{
    http_parser_pause(parser, 1);
    return 0;
}

static void invite_body(struct message *m, struct bytes input)
{
    copy_parts(m, input);
    if (gateway_request_header(&m->request, "Expect") != NULL) {
        strbuf_append_str(gateway_stream_output(m->stream), "HTTP/1.1 100 Continue\r\n\r\n");
    }
    strbuf_deinit(&m->head);
    strbuf_deinit(&m->body);
}

static size_t dispatch(struct gateway_http *h, struct message *m, struct bytes input)
{
    size_t len = m->scanned;

    m->keeps_alive = http_should_keep_alive(&m->parser) && m->parser.http_minor > 0;
    if (h->waiting_bytes + len > WAITING_BYTES_MAX) {
        gateway_reply_text(&m->request, 429, "too many requests wait: try again later");
        return len;
    }
    copy_parts(m, input);
    h->spec.on_request(h->spec.data, &m->request);
    if (m->stream != NULL) { /* no reply yet */
        decree_assert(m->request.on_abort != NULL);
        m->counted = len;
        h->waiting_bytes += len;
        gateway_stream_hold(m->stream);
    }
    return len;
}

static size_t on_input(void *data, struct gateway_stream *s, struct bytes input)
{
    static const http_parser_settings settings = {
        .on_headers_complete = on_head, .on_message_complete = on_complete};
    struct gateway_http *h = data;
    struct message *m = gateway_stream_state(s);
    bool had_head = m->has_head;
    enum http_errno error;

    if (m->stream == NULL) {
        *m = (struct message){.server = h, .stream = s, .parser.data = m};
        http_parser_init(&m->parser, HTTP_REQUEST);
    }
    if (m->scanned == input.len) {
        return 0; /* the parser would take this for the end of the connection */
    }
    m->scanned += http_parser_execute(
        &m->parser, &settings, (const char *)input.data + m->scanned, input.len - m->scanned);
    error = HTTP_PARSER_ERRNO(&m->parser);
    if (!m->has_head && m->scanned >= HEAD_BYTES_MAX) {
        gateway_reply_text(&m->request, 431, "headers may have %d bytes", HEAD_BYTES_MAX);
    } else if (error == HPE_CB_headers_complete ||
        m->scanned > HEAD_BYTES_MAX + h->spec.body_bytes_max) {
        gateway_reply_text(&m->request, 413, "a body may have %zu bytes", h->spec.body_bytes_max);
    } else if (error == HPE_PAUSED) {
        return dispatch(h, m, input);
    } else if (error != HPE_OK) {
        gateway_reply_text(&m->request, 400, "no HTTP/1.1: %s", http_errno_description(error));
    } else if (m->has_head && !had_head) {
        invite_body(m, input);
    }
    return 0;
}

static void on_close(struct gateway_stream *s)
{
    struct message *m = gateway_stream_state(s);

    if (m->request.on_abort != NULL) {
        m->request.on_abort(m->request.data);
    }
    message_clear(m);
}

struct gateway_http *gateway_http_new(
    uv_loop_t *loop, const struct gateway_sockets *sockets, const struct gateway_http_spec *spec)
{
    struct gateway_http *h = xcalloc(1, sizeof(*h));
    const struct gateway_protocol protocol = {.on_input = on_input,
        .on_close = on_close,
        .data = h,
        .state_bytes = sizeof(struct message),
        .connections_max = spec->connections_max,
        .idle_ms = IDLE_MS};

    h->spec = *spec;
    h->streams = gateway_streams_new(loop, sockets, &protocol);
    return h;
}

struct gateway_http *gateway_http_free(struct gateway_http *h)
{
    if (h != NULL) {
        gateway_streams_free(h->streams);
        free(h);
    }
    return NULL;
}
