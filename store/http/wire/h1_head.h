/* Reads the head of an HTTP/1.1 request (RFC 9112, sections 2 to 6). No I/O.
 *
 * A proxy must not find another meaning in it (request smuggling, T12). So each liberty that the
 * RFC leaves to a server is refused: bare line feeds, folded headers, a space before a colon,
 * repeated lengths, a length together with chunks. */
#ifndef DECREE_STORE_HTTP_H1_HEAD_H
#define DECREE_STORE_HTTP_H1_HEAD_H

#include "h1_body.h"
#include "http_limits.h"

/* All bytes point into the text of the head. */
struct h1_field {
    struct bytes name, value; /* in lower case; without spaces around it */
};

struct h1_head {
    struct bytes method, target; /* of a request */
    int status;                  /* of a response */
    bool is_1_0, keeps_alive, asks_upgrade;
    struct h1_body body;
    const char *error; /* static; after -EBADMSG */
    size_t n_fields;
    struct h1_field fields[HEADERS_MAX];
};

/* Returns the length of the head at the start of the text, 0 if it is incomplete, or -EBADMSG.
 * Turns the names of headers in the text into lower case. */
ssize_t h1_head_read(uint8_t *text, size_t len, struct h1_head *ret);

/* The same between members: for a request, which needs no Host, or for a response. Without a length
 * or chunks, the body of a response counts as empty. */
ssize_t h1_head_read_peer(uint8_t *text, size_t len, bool is_request, struct h1_head *ret);

#endif
