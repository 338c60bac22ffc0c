/* If the callback of uv_listen does not accept its connection, libuv ignores the socket until
 * uv_accept is called. */
#include "acceptor.h"

#include "list.h"
#include "log.h"

enum {
    BACKLOG = 4096,    /* Linux's limit, by default */
    TURN_ACCEPTS = 32, /* each takes 20 microseconds */
};

static void on_pause_end(uv_idle_t *pause)
{
    struct acceptor *a = container_of(pause, struct acceptor, pause);

    (void)uv_idle_stop(pause);
    a->accept(a);
}

static void on_connection(uv_stream_t *stream, int status)
{
    struct acceptor *a = container_of(stream, struct acceptor, stream);

    if (status < 0) {
        log_warn("cannot accept a connection: %s", uv_strerror(status));
    } else if (++a->n_accepted % TURN_ACCEPTS == 0) {
        (void)uv_idle_start(&a->pause, on_pause_end);
    } else {
        a->accept(a);
    }
}

int acceptor_start(struct acceptor *a, uv_loop_t *loop, struct bound_socket *socket)
{
    bool is_tcp = uv_guess_handle(socket->fd) == UV_TCP;
    int r = is_tcp ? uv_tcp_init(loop, &a->tcp) : uv_pipe_init(loop, &a->pipe, 0);

    decree_assert(r == 0);
    (void)uv_idle_init(loop, &a->pause);
    r = is_tcp ? uv_tcp_open(&a->tcp, socket->fd) : uv_pipe_open(&a->pipe, socket->fd);
    if (r < 0) {
        return r;
    }
    socket->fd = -1;
    return uv_listen(&a->stream, BACKLOG, on_connection);
}

static void on_pause_closed(uv_handle_t *handle)
{
    struct acceptor *a = container_of((uv_idle_t *)handle, struct acceptor, pause);

    a->closed(a);
}

static void on_socket_closed(uv_handle_t *handle)
{
    uv_close((uv_handle_t *)&container_of(handle, struct acceptor, handle)->pause, on_pause_closed);
}

void acceptor_close(struct acceptor *a)
{
    (void)uv_idle_stop(&a->pause);
    uv_close(&a->handle, on_socket_closed);
}
