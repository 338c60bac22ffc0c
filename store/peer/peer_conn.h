/* A TCP connection: bytes come in, buffers go out, and it ends once. Its owner sees plain bytes,
 * also with TLS. */
#ifndef DECREE_STORE_PEER_PEER_CONN_H
#define DECREE_STORE_PEER_PEER_CONN_H

#include <uv.h>

#include "list.h"
#include "peer.h"

struct peer_conn;

/* Never run inside a call to peer_conn_*. */
struct peer_conn_ops {
    void (*open)(void *data);                  /* a dialled connection is ready for writes */
    void (*bytes)(void *data, struct bytes b); /* valid during the call; may be empty */
    void (*drained)(void *data);               /* the queue is empty again; may be NULL */
    /* The connection has ended and closes itself. The owner must forget it. `why` is valid during
     * the call. */
    void (*down)(void *data, const char *why);
};

/* Counts the connections with open handles. The loop can be closed when n is 0. on_zero may be
 * NULL. */
struct peer_conn_count {
    size_t n;
    void (*on_zero)(void *data);
    void *data;
    struct list handshakes; /* accepted connections that wait for a step; the owner inits it */
    bool is_shaking;        /* a step runs */
};

void peer_conn_count_release(struct peer_conn_count *count);

/* Looks the name up in the background, and connects to its first address. tls may be NULL. */
struct peer_conn *peer_conn_dial(uv_loop_t *loop, struct peer_host at, const struct peer_tls *tls,
    struct peer_conn_count *count, const struct peer_conn_ops *ops, void *data);
/* Takes the next connection of a listener. tls is NULL for plain TCP. Returns NULL on failure. */
struct peer_conn *peer_conn_accept(uv_stream_t *listener, const struct tls_context *tls,
    struct peer_conn_count *count, const struct peer_conn_ops *ops, void *data);
/* NULL for plain TCP. The handshake is complete before `open` or `bytes` runs. */
const struct tls_session *peer_conn_session(const struct peer_conn *c);
/* The IP address of the other end of an accepted connection. */
const char *peer_conn_source(const struct peer_conn *c);

/* Queues b and takes a reference. peer_conn_flush sends the queue, a long one in several
 * iterations of the loop. */
void peer_conn_write(struct peer_conn *c, struct buf *b);
void peer_conn_flush(struct peer_conn *c);
/* Queues a copy of b and flushes. */
void peer_conn_write_bytes(struct peer_conn *c, struct bytes b);
/* Returns the bytes in the queue, and in writes that the kernel has not taken yet. */
size_t peer_conn_queued(const struct peer_conn *c);
/* Returns the bytes that the kernel has taken. */
uint64_t peer_conn_sent(const struct peer_conn *c);
/* Returns the kernel's smoothed round-trip time (TCP_INFO), or 0 if it has none. */
uint64_t peer_conn_round_trip_us(const struct peer_conn *c);

/* Stop reading, and start again. */
void peer_conn_pause(struct peer_conn *c);
void peer_conn_resume(struct peer_conn *c);

/* Calls `down` with this reason after ms, unless the deadline is set again; 0 cancels it. */
void peer_conn_deadline(struct peer_conn *c, unsigned ms, const char *why);

/* Reads nothing more, and calls `down` with this literal from the loop. */
void peer_conn_abort(struct peer_conn *c, const char *why);

/* Closes the connection. No callback runs after this, and c is freed later. */
void peer_conn_close(struct peer_conn *c);
/* As above, but writes the queue first, for a second at most. */
void peer_conn_finish(struct peer_conn *c);

#endif
