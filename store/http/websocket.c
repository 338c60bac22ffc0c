/* Frames become the body of a request, and lines of the response become frames. Control frames go
 * between two messages, so a pong may have to wait for the end of a large one. Only the last ping
 * needs a pong (RFC 6455, section 5.5.3), so a flood of them needs no memory. */
#include "websocket.h"

#include <errno.h>

static void take_data(struct exchange *ex, const struct ws_part *part)
{
    if (ex->in_done) {
        return;
    }
    exchange_input_part(ex, part->data, !part->ends);
    if (ex->service->websocket_ends(ex, part->data, part->ends)) {
        exchange_input_end(ex);
    }
}

int websocket_feed(struct websocket *w, struct exchange *ex, struct bytes in)
{
    while (in.len != 0) {
        uint8_t text[WS_PART_BYTES_MAX];
        struct ws_part part;
        ssize_t n = ws_read(&w->reader, in, text, &part);

        if (n < 0) {
            return WS_CLOSE_PROTOCOL_ERROR;
        }
        in = bytes_make(in.data + n, in.len - (size_t)n);
        if (part.kind == WS_CLOSE) {
            return (int)ws_close_answer(part.data);
        }
        if (part.kind == WS_TEXT) {
            take_data(ex, &part);
        } else if (part.kind == WS_PING) {
            memcpy(w->pong, part.data.data, part.data.len);
            w->n_pong = part.data.len;
            w->has_pong = true;
        }
    }
    if (!ex->in_done) {
        exchange_input_part(ex, BYTES_LITERAL(""), ws_reader_is_waiting(&w->reader));
    }
    return -EAGAIN;
}

static void append_head(struct segq *out, enum ws_opcode opcode, size_t len)
{
    uint8_t head[WS_HEAD_BYTES_MAX];

    segq_append(out, head, ws_head(head, opcode, len));
}

void websocket_pull(struct websocket *w, struct exchange *ex, struct segq *out, size_t room)
{
    size_t before = ex->out.bytes;

    if (w->has_pong && w->left == 0) {
        w->has_pong = false;
        append_head(out, WS_PONG, w->n_pong);
        segq_append(out, w->pong, w->n_pong);
    }
    for (size_t n; room > 0 && ex->out.bytes > 0; room -= n) {
        if (w->left == 0) {
            w->line_feed = segq_line(&ex->out, &w->left) - w->left;
            append_head(out, WS_TEXT, w->left);
        }
        n = MIN(room, w->left);
        segq_move(out, &ex->out, n);
        w->left -= n;
        if (w->left == 0) {
            segq_consume(&ex->out, w->line_feed);
        }
    }
    if (ex->out.bytes != before) {
        exchange_pulled(ex, before - ex->out.bytes);
    }
}

void websocket_close(struct websocket *w, struct segq *out, unsigned code)
{
    uint8_t payload[2] = {(uint8_t)(code >> 8), (uint8_t)code};
    size_t n = code != 0 ? sizeof(payload) : 0;

    if (w->left == 0) { /* no frame fits into a message which the client does not want any more */
        append_head(out, WS_CLOSE, n);
        segq_append(out, payload, n);
    }
}
