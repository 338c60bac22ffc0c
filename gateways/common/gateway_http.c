/* A body is read twice. The first pass follows the input as it arrives, and only finds the end: the
 * bytes stay in the stream, which limits the memory. The second pass joins the chunks. */
#include "gateway_http.h"

#include <strings.h>

#include "h1_head.h"
#include "http_status.h"

enum {
    HELD_BYTES_MAX = 64 << 20, /* of all requests that wait for their replies */
    IDLE_MS = 2 * 60 * 1000,   /* Go's clients drop an idle connection after 90 s */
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
    struct h1_body body_start, body_rest;
    size_t head_len, scanned; /* of the input */
    size_t counted;           /* in waiting_bytes */
    bool keeps_alive;
    struct strbuf head; /* method and target, then names and values, each with a NUL */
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
        http_status_text(status), headers, body.len, m->keeps_alive ? "" : "Connection: close\r\n");
    if (r->method == NULL || strcmp(r->method, "HEAD") != 0) {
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

/* ---- requests ---- */

static void add_text(struct message *m, struct bytes text)
{
    strbuf_append_bytes(&m->head, text);
    strbuf_append_char(&m->head, '\0');
}

/* Both readers return whether their part is complete. They reply to a mistake. */
static bool read_head(struct message *m, struct bytes input)
{
    size_t len = MIN(input.len, (size_t)HEADER_BYTES_MAX);
    _cleanup_free_ uint8_t *text = xmemdup(input.data, len);
    struct h1_head head;
    ssize_t used = h1_head_read(text, len, &head);

    if (used < 0) {
        gateway_reply_text(&m->request, 400, "%s", head.error);
    } else if (used == 0 && len == HEADER_BYTES_MAX) {
        gateway_reply_text(&m->request, 431, "headers may have %d bytes", HEADER_BYTES_MAX);
    }
    if (used <= 0) {
        return false;
    }
    add_text(m, head.method);
    add_text(m, head.target);
    for (size_t i = 0; i < head.n_fields; i++) {
        add_text(m, head.fields[i].name);
        add_text(m, head.fields[i].value);
    }
    m->request.method = (const char *)m->head.data;
    m->request.target = m->request.method + head.method.len + 1;
    m->scanned = m->head_len = (size_t)used;
    m->body_start = m->body_rest = head.body;
    m->keeps_alive = head.keeps_alive && !head.is_1_0;
    if (gateway_request_header(&m->request, "Expect") != NULL && !head.is_1_0 &&
        head.body.left <= m->server->spec.body_bytes_max) {
        strbuf_append_str(gateway_stream_output(m->stream), "HTTP/1.1 100 Continue\r\n\r\n");
    }
    return true;
}

static bool scan_body(struct message *m, struct bytes input)
{
    size_t max = m->server->spec.body_bytes_max;
    struct bytes data;
    ssize_t used = 1;

    while (used > 0 && m->body_rest.part != BODY_DONE) {
        used = h1_body_read(&m->body_rest, bytes_skip(input, m->scanned), &data);
        m->scanned += used > 0 ? (size_t)used : 0;
    }
    if (used >= 0 && m->body_rest.left <= max &&
        m->scanned - m->head_len + m->body_rest.left <= max) {
        return m->body_rest.part == BODY_DONE;
    }
    m->keeps_alive = false;
    if (used < 0) {
        gateway_reply_text(&m->request, 400, "the chunks of the body are malformed");
    } else {
        gateway_reply_text(&m->request, 413, "a body may have %zu bytes", max);
    }
    return false;
}

static void copy_body(struct message *m, struct bytes input)
{
    for (input = bytes_skip(input, m->head_len); m->body_start.part != BODY_DONE;) {
        struct bytes data;
        ssize_t used = h1_body_read(&m->body_start, input, &data);

        decree_assert(used > 0);
        strbuf_append_bytes(&m->body, data);
        input = bytes_skip(input, (size_t)used);
    }
    m->request.body = strbuf_bytes(&m->body);
}

static size_t on_input(void *data, struct gateway_stream *s, struct bytes input)
{
    struct gateway_http *h = data;
    struct message *m = gateway_stream_state(s);
    size_t len;

    m->server = h;
    m->stream = s;
    if ((m->head_len == 0 && !read_head(m, input)) || !scan_body(m, input)) {
        return 0;
    }
    len = m->scanned;
    if (h->waiting_bytes + len > HELD_BYTES_MAX) {
        gateway_reply_text(&m->request, 429, "too many requests wait: try again later");
        return len;
    }
    copy_body(m, input);
    h->spec.on_request(h->spec.data, &m->request);
    if (m->stream != NULL) { /* no reply yet */
        decree_assert(m->request.on_abort != NULL);
        m->counted = len;
        h->waiting_bytes += len;
        gateway_stream_hold(s);
    }
    return len;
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
