/* Listening on TCP ports and unix sockets. */
#include "api_impl.h"

struct listener {
    struct list link;
    struct api *api;
    union {
        uv_handle_t handle;
        uv_stream_t stream;
        uv_tcp_t tcp;
        uv_pipe_t pipe;
    };
    enum api_part part;
    bool is_tls;
    char *path; /* of a socket file to remove at the end, or NULL. Owned */
};

static void on_connection(uv_stream_t *stream, int status)
{
    struct listener *l = container_of(stream, struct listener, stream);

    if (status < 0) {
        log_warn("cannot accept a connection: %s", uv_strerror(status));
        return;
    }
    conn_accept(l->api, stream, l->part, l->is_tls);
}

static void on_closed(uv_handle_t *handle)
{
    struct listener *l = container_of(handle, struct listener, handle);
    struct api *api = l->api;

    free(l->path);
    free(l);
    api_handle_closed(api);
}

/* libuv takes the descriptor over, if it succeeds. */
static int take_socket(struct listener *l, int fd)
{
    int r;

    if (uv_guess_handle(fd) == UV_TCP) {
        r = uv_tcp_init(l->api->loop, &l->tcp);
        decree_assert(r == 0);
        return uv_tcp_open(&l->tcp, fd);
    }
    r = uv_pipe_init(l->api->loop, &l->pipe, 0);
    decree_assert(r == 0);
    return uv_pipe_open(&l->pipe, fd);
}

int api_listen(
    struct api *api, struct bound_socket *socket_consume, enum api_part part, struct err *reterr)
{
    struct listener *l = xcalloc(1, sizeof(*l));
    int r;

    l->api = api;
    l->part = part;
    l->is_tls = address_is_tls(socket_consume->url);
    decree_assert(!l->is_tls || api->options.tls != NULL);
    l->path = TAKE_PTR(socket_consume->path);
    list_add_tail(&api->listeners, &l->link);
    r = take_socket(l, socket_consume->fd);
    if (r == 0) {
        socket_consume->fd = -1;
        r = uv_listen(&l->stream, LISTEN_BACKLOG, on_connection);
    }
    if (r < 0) {
        (void)err_set(reterr, r, "cannot listen on %s: %s", socket_consume->url, uv_strerror(r));
    } else {
        log_info("listens for clients url=%s", socket_consume->url);
    }
    bound_socket_close(socket_consume);
    return r;
}

void listeners_close(struct api *api)
{
    while (!list_empty(&api->listeners)) {
        struct listener *l = list_entry(api->listeners.next, struct listener, link);

        list_del(&l->link);
        if (l->path != NULL) {
            (void)unlink(l->path);
        }
        api->handles++;
        uv_close(&l->handle, on_closed);
    }
}
