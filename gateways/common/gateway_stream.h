/* TCP connections that carry requests and replies in turn, with bounded memory. A client that does
 * not read its replies is not read either. When all places or all memory are taken, the connection
 * with the oldest complete request is closed: silent connections keep nobody out. */
#ifndef DECREE_GATEWAY_STREAM_H
#define DECREE_GATEWAY_STREAM_H

#include <uv.h>

#include "gateway_socket.h"

struct gateway_streams;
struct gateway_stream;

struct gateway_protocol {
    /* Gets all unused input, which is not empty. Returns the length of the first request, or 0 if
     * this request is not complete. Must limit the length of requests. */
    size_t (*on_input)(void *data, struct gateway_stream *s, struct bytes input);
    void (*on_close)(struct gateway_stream *s); /* may be NULL */
    void *data;
    size_t state_bytes; /* see gateway_stream_state */
    size_t connections_max;
    uint64_t idle_ms; /* without a complete request */
};

/* Takes the sockets over, and copies the protocol. */
struct gateway_streams *gateway_streams_new(uv_loop_t *loop, const struct gateway_sockets *sockets,
    const struct gateway_protocol *protocol);
/* The loop must run once more. NULL is accepted; returns NULL. */
struct gateway_streams *gateway_streams_free(struct gateway_streams *all);

/* Memory of the protocol for this connection, zeroed at first. */
void *gateway_stream_state(struct gateway_stream *s);
/* Append replies here: in on_input, or before gateway_stream_resume. */
struct strbuf *gateway_stream_output(struct gateway_stream *s);
/* In on_input: the reply comes later. Until then there is no input and no time limit. The end of
 * the client's side closes the connection. */
void gateway_stream_hold(struct gateway_stream *s);
void gateway_stream_resume(struct gateway_stream *s);
/* Ignores further input, and closes the connection after the output. */
void gateway_stream_end(struct gateway_stream *s);

#endif
