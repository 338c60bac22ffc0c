/* A WebSocket on an HTTP/1.1 connection, for a service with `websocket_ends`. The client's
 * messages are the body of the request, and each line of the response is a message. So the call
 * does not know of it, and all its limits hold. */
#ifndef DECREE_STORE_HTTP_WEBSOCKET_H
#define DECREE_STORE_HTTP_WEBSOCKET_H

#include "exchange.h"
#include "ws_frame.h"

struct websocket {
    struct ws_reader reader;
    uint8_t pong[WS_CONTROL_BYTES_MAX]; /* for the client's last ping */
    size_t n_pong;
    bool has_pong;
    size_t left;      /* bytes of the current message that are still in ex->out */
    size_t line_feed; /* 1: a line feed follows them there */
};

/* Gives the client's bytes to the call. Returns -EAGAIN, or how the connection has to close: a code
 * for websocket_close. */
int websocket_feed(struct websocket *w, struct exchange *ex, struct bytes in);
/* Moves about `room` bytes of the response to `out`, as messages. */
void websocket_pull(struct websocket *w, struct exchange *ex, struct segq *out, size_t room);
/* Appends the last frame. code: of enum ws_close, or 0 for none. */
void websocket_close(struct websocket *w, struct segq *out, unsigned code);

#endif
