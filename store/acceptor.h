/* A listening socket that accepts a few connections in each iteration of the loop. libuv before
 * 1.45 accepts until the kernel's queue is empty, and a flood never lets it get empty. */
#ifndef DECREE_STORE_ACCEPTOR_H
#define DECREE_STORE_ACCEPTOR_H

#include <uv.h>

#include "bound_socket.h"

/* Embedded by its owner, which sets the callbacks. The memory must stay until `closed`. */
struct acceptor {
    void (*accept)(struct acceptor *a); /* must call uv_accept on a->stream */
    void (*closed)(struct acceptor *a);
    union {
        uv_handle_t handle;
        uv_stream_t stream;
        uv_tcp_t tcp;
        uv_pipe_t pipe;
    };
    uv_idle_t pause; /* active: a connection waits for the next iteration */
    unsigned n_accepted;
};

/* Listens on a TCP or unix socket. If it takes the descriptor over, it sets socket->fd to -1.
 * Returns 0 or an error of libuv. acceptor_close is needed in both cases. */
int acceptor_start(struct acceptor *a, uv_loop_t *loop, struct bound_socket *socket);
/* Closes the socket at once, and calls `closed` later. */
void acceptor_close(struct acceptor *a);

#endif
