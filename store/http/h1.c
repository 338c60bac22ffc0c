/* Bytes of the socket wait in `raw`. h1_head.c reads the head of a request, and h1_body.c finds the
 * end of its body. The next request stays in `raw` until the response is sent. */
#include "h1.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>

#include "digits.h"
#include "h1_head.h"
#include "http_server.h"
#include "http_status.h"
#include "websocket.h"

enum h1_state {
    H1_HEAD,      /* waiting for the head of a request */
    H1_BODY,      /* receiving the body */
    H1_ANSWER,    /* the request is complete, and the response is on its way */
    H1_WEBSOCKET, /* request and response are messages */
    H1_CLOSING,   /* the connection closes after the queued output */
    H1_STATES
};

enum {
    RAW_MAX = HEADER_BYTES_MAX, /* bytes of further requests, which wait for the response */
    HEAD_BYTES_USUAL = 256,     /* of a response */
};

struct h1 {
    struct conn *conn;
    struct strbuf raw;   /* bytes for the parser */
    struct exchange *ex; /* the current request, owned by the connection */
    struct h1_body body;
    struct websocket *websocket; /* owned; from H1_WEBSOCKET on */
    size_t chunk_left;  /* bytes of the response's current chunk which are still in ex->out */
    size_t empty_lines; /* since the head of the last request */
    enum h1_state state;
    bool is_1_0, keep_alive, chunked, draining, aborted;
    bool head_is_due; /* of the response */
};

static const char *const state_names[] = {"head", "body", "answer", "websocket", "closing"};
static_assert(ARRAY_SIZE(state_names) == H1_STATES, "a name for every state");

static void set_state(struct h1 *h, enum h1_state state)
{
    static const unsigned from[] = {
        [H1_HEAD] = 1u << H1_ANSWER,
        [H1_BODY] = 1u << H1_HEAD,
        [H1_ANSWER] = 1u << H1_HEAD | 1u << H1_BODY,
        [H1_WEBSOCKET] = 1u << H1_ANSWER,
        [H1_CLOSING] = (1u << H1_CLOSING) - 1, /* every other state */
    };

    decree_assert((from[state] & 1u << h->state) != 0);
    log_debug("h1 is %s was=%s peer=%s", state_names[state], state_names[h->state], h->conn->peer);
    h->state = state;
}

/* ---- responses ---- */

static inline void append_header(struct strbuf *out, struct bytes name, struct bytes value)
{
    uint8_t *at = strbuf_reserve(out, name.len + value.len + 4);

    at = mempcpy(mempcpy(at, name.data, name.len), ": ", 2);
    at = mempcpy(mempcpy(at, value.data, value.len), "\r\n", 2);
    out->len = (size_t)(at - out->data);
}

/* The head is made just before it is sent, so that all connections use the same warm memory. */
static void pull_head(struct h1 *h)
{
    _cleanup_strbuf_ struct strbuf head = {0};
    struct exchange *ex = h->ex;
    struct digits room;

    (void)strbuf_reserve(&head, HEAD_BYTES_USUAL);
    strbuf_append_str(&head, "HTTP/1.1 ");
    strbuf_append_bytes(&head, digits_of(&room, (uint64_t)ex->status, 10));
    strbuf_append_char(&head, ' ');
    strbuf_append_str(&head, http_status_text(ex->status));
    strbuf_append_str(&head, "\r\n");
    if (ex->content_type_out != NULL) {
        append_header(&head, BYTES_LITERAL("Content-Type"), bytes_str(ex->content_type_out));
        strbuf_append_str(&head, "X-Content-Type-Options: nosniff\r\n");
    }
    for (size_t i = 0; i < ex->n_headers; i++) {
        append_header(&head, ex->headers[i].name, ex->headers[i].value);
    }
    if (ex->allow != NULL) {
        append_header(&head, BYTES_LITERAL("Allow"), bytes_str(ex->allow));
    }
    if (h->chunked) {
        strbuf_append_str(&head, "Transfer-Encoding: chunked\r\n");
    } else if (ex->done) {
        append_header(&head, BYTES_LITERAL("Content-Length"), digits_of(&room, ex->out.bytes, 10));
    }
    if (h->keep_alive && h->is_1_0) {
        strbuf_append_str(&head, "Connection: keep-alive\r\n");
    }
    strbuf_append_str(&head, h->keep_alive ? "\r\n" : "Connection: close\r\n\r\n");
    segq_append(&h->conn->out, head.data, head.len);
    h->head_is_due = false;
    if (ex->verb == VERB_HEAD) {
        segq_clear(&ex->out);
        exchange_pulled(ex, 0);
    }
}

static void respond(struct exchange *ex)
{
    struct conn *c = ex->conn;
    struct h1 *h = c->h1;

    if (h->websocket == NULL) { /* otherwise the head is sent */
        h->head_is_due = true;
        h->chunked = !ex->done && !h->is_1_0;
        /* A stream of HTTP/1.0 ends with the connection. */
        h->keep_alive = h->keep_alive && c->server->state == HTTP_RUNNING &&
            h->state == H1_ANSWER && (ex->done || h->chunked);
    }
    conn_mark_dirty(c);
}

static void wake(struct exchange *ex)
{
    conn_mark_dirty(ex->conn);
}

static void abort_exchange(struct exchange *ex)
{
    ex->done = true;
    ex->conn->h1->aborted = true;
    conn_mark_dirty(ex->conn);
}

static const struct transport transport = {
    .respond = respond, .wake = wake, .abort = abort_exchange};

/* Answers a request which cannot be read. */
static void refuse(struct h1 *h, int status, const char *why)
{
    const char *reason = http_status_text(status);
    char text[512];
    int n;

    log_info("refuses a request: %s status=%d peer=%s", why, status, h->conn->peer);
    n = snprintf(text, sizeof(text),
        "HTTP/1.1 %d %s\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: %zu\r\n"
        "Connection: close\r\n\r\n%d %s: %s\n",
        status, reason, strlen(reason) + strlen(why) + 7, status, reason, why);
    segq_append(&h->conn->out, text, (size_t)n);
    set_state(h, H1_CLOSING);
}

/* Each message of a stream is a line and gets a chunk of its own, as from etcd: some clients take a
 * chunk for a message. */
static void begin_chunk(struct h1 *h)
{
    char text[32];
    size_t without_feed;
    int len;

    h->chunk_left = segq_line(&h->ex->out, &without_feed);
    len = snprintf(text, sizeof(text), "%zx\r\n", h->chunk_left);
    segq_append(&h->conn->out, text, (size_t)len);
}

/* Moves about `room` bytes. The rest of a large chunk stays in the exchange, where it is counted.
 */
static void move_chunks(struct h1 *h, size_t room)
{
    struct segq *from = &h->ex->out, *to = &h->conn->out;

    for (size_t n; room > 0 && from->bytes > 0; room -= n) {
        if (h->chunk_left == 0) {
            begin_chunk(h);
        }
        n = MIN(room, h->chunk_left);
        segq_move(&h->conn->out, &h->ex->out, n);
        h->chunk_left -= n;
        if (h->chunk_left == 0) {
            segq_append_str(to, "\r\n");
        }
    }
}

static void answer_is_out(struct h1 *h)
{
    bool again = h->keep_alive && h->state == H1_ANSWER;

    if (h->chunked) {
        segq_append_str(&h->conn->out, "0\r\n\r\n");
    }
    exchange_free(h->ex);
    h->ex = NULL;
    set_state(h, again ? H1_HEAD : H1_CLOSING);
    if (again) {
        conn_update_deadline(h->conn);
    }
    if (again && h->raw.len != 0) {
        conn_mark_dirty(h->conn); /* conn_flush serves the next request */
    }
}

static void end_websocket(struct h1 *h, unsigned code)
{
    websocket_close(h->websocket, &h->conn->out, code);
    exchange_free(h->ex);
    h->ex = NULL;
    set_state(h, H1_CLOSING);
}

static void pull_messages(struct h1 *h, size_t room)
{
    websocket_pull(h->websocket, h->ex, &h->conn->out, room);
    if (h->ex->done && h->ex->out.bytes == 0) {
        end_websocket(h, h->draining ? WS_CLOSE_GOING_AWAY : WS_CLOSE_NORMAL);
    }
}

int h1_pull(struct h1 *h)
{
    size_t room = WRITE_CHUNK_BYTES - MIN(h->conn->out.bytes, (size_t)WRITE_CHUNK_BYTES);

    if (h->aborted) {
        return -ECONNABORTED;
    }
    if (h->head_is_due) {
        pull_head(h);
    }
    if (h->state == H1_WEBSOCKET) {
        pull_messages(h, room);
    } else if (h->ex != NULL && h->ex->responded) {
        size_t n = MIN(h->ex->out.bytes, room);

        if (n > 0) {
            if (h->chunked) {
                move_chunks(h, n);
            } else {
                segq_move(&h->conn->out, &h->ex->out, n);
            }
            exchange_pulled(h->ex, n);
        }
        if (h->ex->done && h->ex->out.bytes == 0) {
            answer_is_out(h);
        }
    }
    if (h->state == H1_CLOSING && h->ex == NULL && h->conn->state == CONN_H1) {
        conn_finish(h->conn);
    }
    return 0;
}

/* ---- requests ---- */

static void take_raw(struct h1 *h, size_t n)
{
    memmove(h->raw.data, h->raw.data + n, h->raw.len - n);
    h->raw.len -= n;
    if (h->conn->login.has_password || (h->ex != NULL && h->ex->login.token.len != 0)) {
        explicit_bzero(h->raw.data + h->raw.len, n);
    }
    if (h->raw.len == 0) {
        strbuf_deinit(&h->raw); /* the response may take long: a watch */
    }
}

/* Ends a request that cannot be read. */
static void fail(struct h1 *h, const char *why)
{
    if (h->ex->responded) {
        h->aborted = true;
        return;
    }
    exchange_free(h->ex);
    h->ex = NULL;
    refuse(h, 400, why);
}

static void begin_exchange(struct h1 *h, const struct h1_head *head, struct ws_offer *ret_offer)
{
    struct exchange *ex = exchange_new(h->conn, &transport);

    h->ex = ex;
    h->is_1_0 = head->is_1_0;
    h->keep_alive = head->keeps_alive;
    h->body = head->body;
    h->chunked = false;
    h->chunk_left = h->empty_lines = 0;
    exchange_header(ex, BYTES_LITERAL(":method"), head->method);
    exchange_target(ex, head->target);
    for (size_t i = 0; i < head->n_fields; i++) {
        exchange_header(ex, head->fields[i].name, head->fields[i].value);
        if (head->asks_upgrade) {
            ws_offer_header(ret_offer, head->fields[i].name, head->fields[i].value);
        }
    }
    /* Offers of other protocols, such as h2c, are ignored. */
    ex->is_websocket = ret_offer->is_websocket && ex->verb == VERB_GET && h->body.part == BODY_DONE;
    if (ex->is_websocket && ret_offer->token.len != 0) {
        exchange_take_token(ex, ret_offer->token);
    }
}

/* The call has begun, and its messages may come. Returns false if the request is refused. */
static bool begin_websocket(struct h1 *h, const struct ws_offer *offer)
{
    _cleanup_strbuf_ struct strbuf accept = {0};
    struct segq *out = &h->conn->out;

    decree_assert(h->websocket == NULL && !h->ex->responded);
    if (ws_offer_accept(offer, &accept) < 0) {
        fail(h, "WebSocket needs Sec-WebSocket-Version 13 and a Sec-WebSocket-Key of 16 bytes");
        return false;
    }
    segq_append_str(out,
        "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\n"
        "Connection: Upgrade\r\nSec-WebSocket-Accept: ");
    segq_append(out, accept.data, accept.len);
    segq_append_str(out, offer->token.len != 0 ? "\r\nSec-WebSocket-Protocol: Bearer" : "");
    segq_append_str(out, "\r\n\r\n");
    h->websocket = xcalloc(1, sizeof(*h->websocket));
    set_state(h, H1_WEBSOCKET);
    return true;
}

/* Empty lines before a request have no meaning (RFC 9112, section 2.2). */
static void skip_empty_lines(struct h1 *h)
{
    size_t n = 0;

    while (n + 2 <= h->raw.len && memcmp(h->raw.data + n, "\r\n", 2) == 0) {
        n += 2;
        h->empty_lines++;
    }
    if (n > 0) {
        take_raw(h, n);
    }
}

/* Returns true if h1_serve can go on with the body. */
static bool step_head(struct h1 *h)
{
    struct ws_offer offer = {0};
    struct h1_head head;
    ssize_t n;

    skip_empty_lines(h);
    if (h->raw.len == 0) {
        return false;
    }
    n = h1_head_read(h->raw.data, MIN(h->raw.len, (size_t)HEADER_BYTES_MAX), &head);
    if (n < 0) {
        refuse(h, 400, head.error);
    } else if (n == 0 && h->raw.len > HEADER_BYTES_MAX) {
        refuse(h, 431, "headers are too large");
    }
    if (n <= 0) {
        return false;
    }
    begin_exchange(h, &head, &offer);
    take_raw(h, (size_t)n);
    set_state(h, h->body.part == BODY_DONE ? H1_ANSWER : H1_BODY);
    if (h->conn->limit_ms == HEADER_TIMEOUT_MS) {
        conn_update_deadline(h->conn); /* no read follows the head of a pipelined request */
    }
    exchange_route(h->ex);
    if (h->ex->is_websocket && h->ex->service->websocket_ends != NULL) {
        return begin_websocket(h, &offer);
    }
    if (h->state == H1_ANSWER) {
        exchange_input_end(h->ex);
        return false;
    }
    if (h->ex->expects_continue && !h->ex->done) {
        segq_append_str(&h->conn->out, "HTTP/1.1 100 Continue\r\n\r\n");
        conn_mark_dirty(h->conn);
    }
    return true;
}

/* Returns the number of bytes that belong to the body. */
static size_t read_body(struct h1 *h, struct bytes in)
{
    size_t at = 0;
    ssize_t n;

    do {
        struct bytes data;

        n = h1_body_read(&h->body, bytes_skip(in, at), &data);
        at += n > 0 ? (size_t)n : 0;
        if (data.len != 0) {
            exchange_input_part(h->ex, data, h1_body_is_in_chunk(&h->body));
        }
    } while (n > 0 && h->body.part != BODY_DONE && !h->aborted);
    if (n < 0) {
        fail(h, "broken chunk or trailer");
    } else if (h->body.part == BODY_DONE && !h->aborted) {
        set_state(h, H1_ANSWER);
        exchange_input_end(h->ex);
    } else if (!h->aborted) {
        exchange_input_part(h->ex, BYTES_LITERAL(""), at < in.len || h1_body_is_in_chunk(&h->body));
    }
    return at;
}

static void step_websocket(struct h1 *h)
{
    int code;

    if (h->raw.len == 0) {
        return;
    }
    code = websocket_feed(h->websocket, h->ex, strbuf_bytes(&h->raw));
    take_raw(h, h->raw.len);
    if (code >= 0 && !h->aborted) {
        end_websocket(h, (unsigned)code);
    }
}

void h1_serve(struct h1 *h)
{
    bool again = true;

    while (again && !h->aborted) {
        switch (h->state) {
        case H1_HEAD:
            again = step_head(h);
            break;
        case H1_BODY:
            if (h->raw.len > 0) {
                take_raw(h, read_body(h, strbuf_bytes(&h->raw)));
            }
            again = false;
            break;
        case H1_WEBSOCKET:
            step_websocket(h);
            again = false;
            break;
        case H1_ANSWER:
        case H1_CLOSING:
        case H1_STATES:
            again = false;
        }
    }
}

void h1_feed(struct h1 *h, struct bytes b)
{
    if (h->state == H1_CLOSING) {
        return;
    }
    if (h->state == H1_BODY && h->raw.len == 0 && !h->aborted) { /* saves a copy of large bodies */
        b = bytes_skip(b, read_body(h, b));
    }
    strbuf_append_bytes(&h->raw, b);
    h1_serve(h);
    conn_mark_dirty(h->conn);
}

bool h1_wants_input(const struct h1 *h)
{
    return h->state != H1_CLOSING && h->raw.len <= RAW_MAX;
}

bool h1_is_answering(const struct h1 *h)
{
    return h->state == H1_ANSWER;
}

bool h1_is_aborted(const struct h1 *h)
{
    return h->aborted;
}

size_t h1_held(const struct h1 *h)
{
    return h->raw.cap;
}

/* Some clients send an empty line after a body. More empty lines count as the start of a head. */
bool h1_in_headers(const struct h1 *h)
{
    return h->state == H1_HEAD && (h->raw.len != 0 || h->empty_lines > 1);
}

void h1_drain(struct h1 *h)
{
    h->draining = true;
    h->keep_alive = false;
    if (h->ex == NULL) {
        conn_close(h->conn);
    }
}

struct h1 *h1_new(struct conn *c)
{
    struct h1 *h = xcalloc(1, sizeof(*h));

    h->conn = c;
    return h;
}

struct h1 *h1_free(struct h1 *h)
{
    if (h != NULL) {
        strbuf_deinit(&h->raw);
        free(h->websocket);
        free(h);
    }
    return NULL;
}
