/* The bytes of WebSocket (RFC 6455): the handshake, and frames in both directions. Pure. */
#ifndef DECREE_STORE_HTTP_WS_FRAME_H
#define DECREE_STORE_HTTP_WS_FRAME_H

#include <stdbool.h>
#include <sys/types.h>

#include "buf.h"

enum {
    WS_KEY_BYTES = 24,      /* the client's key: 16 bytes in base64 */
    WS_HEAD_BYTES_MAX = 14, /* opcode, length, mask */
    WS_CONTROL_BYTES_MAX = 125,
    WS_PART_BYTES_MAX = 4096, /* payload that a call of ws_read returns */
};

enum ws_opcode { WS_CONTINUATION, WS_TEXT, WS_BINARY, WS_CLOSE = 8, WS_PING, WS_PONG };

enum ws_close {
    WS_CLOSE_NORMAL = 1000,
    WS_CLOSE_GOING_AWAY = 1001,
    WS_CLOSE_PROTOCOL_ERROR = 1002,
};

/* ---- handshake (section 4.2) ---- */

/* What the headers of a request say about WebSocket. Starts with zeros. */
struct ws_offer {
    bool is_websocket; /* Upgrade: websocket */
    bool is_known;     /* Sec-WebSocket-Version: 13 */
    /* From "Sec-WebSocket-Protocol: Bearer, TOKEN": a page can set no other header. Points into the
     * header. The answer must name the subprotocol "Bearer". */
    struct bytes token;
    char key[WS_KEY_BYTES];
};

/* Takes a header, with its name in lower case. */
void ws_offer_header(struct ws_offer *o, struct bytes name, struct bytes value);
/* Appends the value of Sec-WebSocket-Accept. -EBADMSG: version or key is wrong. */
int ws_offer_accept(const struct ws_offer *o, struct strbuf *out);

/* ---- frames (section 5) ---- */

/* Starts with zeros. */
struct ws_reader {
    uint8_t head[WS_HEAD_BYTES_MAX + WS_CONTROL_BYTES_MAX]; /* a control frame is here as a whole */
    size_t n_head;
    uint8_t mask[4];
    uint64_t at, left; /* payload of a data frame: position and missing bytes */
    bool in_message;   /* the message needs another frame */
    bool is_final;     /* the current data frame is the last of its message */
};

struct ws_part {
    enum ws_opcode kind; /* WS_TEXT also for binary messages; WS_CONTINUATION: nothing yet */
    struct bytes data;   /* without mask, in the caller's `text` */
    bool ends;           /* WS_TEXT: the message is complete */
};

/* Reads the next part of a client's frames from `in`, which must not be empty, and returns its
 * length. -EBADMSG: the frames are wrong, and the connection has to close with
 * WS_CLOSE_PROTOCOL_ERROR. */
ssize_t ws_read(
    struct ws_reader *r, struct bytes in, uint8_t text[WS_PART_BYTES_MAX], struct ws_part *ret);
/* True inside of a frame or between two frames of a message. */
bool ws_reader_is_waiting(const struct ws_reader *r);

/* Writes the head of a server's frame with `len` bytes of payload. Returns its length. */
size_t ws_head(uint8_t out[WS_HEAD_BYTES_MAX], enum ws_opcode opcode, uint64_t len);
/* The code that answers a client's close frame: the same code, 0 if there is none, or
 * WS_CLOSE_PROTOCOL_ERROR. */
unsigned ws_close_answer(struct bytes payload);

#endif
