/* The protocol between a command and `decree connect`, which carries many connections in one SSH
 * session. Pure.
 *
 * `decree connect` begins with a line of text, its hello. A login script may print before it:
 *
 *     decree-connect-1 NAME HOST:PORT...
 *
 * It leads to each HOST:PORT, and nowhere else.
 *
 * Frames follow in both directions. A frame has a type of one byte, then stream, number and length
 * of four bytes each, and then the payload. A reader ignores unknown types. */
#ifndef DECREE_CLI_CONNECT_WIRE_H
#define DECREE_CLI_CONNECT_WIRE_H

#include "buf.h"

enum {
    CONNECT_NAME_BYTES_MAX = 255, /* as in DNS */
    CONNECT_ENDPOINTS_MAX = 64,
    CONNECT_PAYLOAD_BYTES_MAX = 32 * 1024,
    CONNECT_WINDOW_BYTES = 2 * 1024 * 1024, /* the first credit of a stream; as in OpenSSH */
    CONNECT_BEAT_MS = 2000,
    CONNECT_SILENCE_MS = 4 * CONNECT_BEAT_MS, /* then the link counts as dead */
};

struct connect_endpoint {
    char host[CONNECT_NAME_BYTES_MAX + 1];
    uint16_t port;
};

struct connect_hello {
    char name[CONNECT_NAME_BYTES_MAX + 1]; /* of the host in Decree */
    struct connect_endpoint endpoints[CONNECT_ENDPOINTS_MAX];
    size_t n_endpoints;
};

enum frame_type {
    FRAME_OPEN = 1, /* from the command: connect to the host in the payload, at the port `number` */
    FRAME_OPENED,
    FRAME_DATA,
    FRAME_CREDIT, /* the peer may send `number` further bytes */
    FRAME_CLOSE,  /* also the answer to a failed FRAME_OPEN */
    FRAME_BEAT,   /* from `decree connect`: the link is alive */
};

struct frame {
    uint8_t type;
    uint32_t stream, number;
    struct bytes payload;
};

bool connect_hello_allows(const struct connect_hello *hello, struct bytes host, uint32_t port);
/* Ignores a repeated endpoint, and endpoints beyond the maximum. */
void connect_hello_add_endpoint(struct connect_hello *hello, struct bytes host, uint16_t port);
void connect_hello_write(const struct connect_hello *hello, struct strbuf *out);
/* Returns the number of bytes up to the end of the hello, or 0 if the input has none yet. */
size_t connect_hello_parse(struct bytes input, struct connect_hello *ret);

void frame_write(struct frame frame, struct strbuf *out);
/* Returns the size of the first frame, 0 if it is incomplete, or -EPROTO. The payload is borrowed
 * from the input. */
int frame_parse(struct bytes input, struct frame *ret);

#endif
