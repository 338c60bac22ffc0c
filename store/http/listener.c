/* Listening on TCP ports and unix sockets. */
#include "acceptor.h"
#include "api_impl.h"

struct listener {
    struct list link;
    struct api *api;
    struct acceptor acceptor;
    enum api_part part;
    bool is_tls;
    char *path; /* of a socket file to remove at the end, or NULL. Owned */
};

static void on_connection(struct acceptor *a)
{
    struct listener *l = container_of(a, struct listener, acceptor);

    conn_accept(l->api, &a->stream, l->part, l->is_tls);
}

static void on_closed(struct acceptor *a)
{
    struct listener *l = container_of(a, struct listener, acceptor);
    struct api *api = l->api;

    free(l->path);
    free(l);
    api_handle_closed(api);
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
    l->acceptor = (struct acceptor){.accept = on_connection, .closed = on_closed};
    r = acceptor_start(&l->acceptor, api->loop, socket_consume);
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
        acceptor_close(&l->acceptor);
    }
}
