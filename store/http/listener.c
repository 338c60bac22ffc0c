/* Listening on TCP ports and unix sockets. */
#include "acceptor.h"
#include "http_server.h"

struct listener {
    struct list link;
    struct http_server *server;
    struct acceptor acceptor;
    struct http_port port;
    bool is_tls;
    char *path; /* of a socket file to remove at the end, or NULL. Owned */
};

static void on_connection(struct acceptor *a)
{
    struct listener *l = container_of(a, struct listener, acceptor);

    conn_accept(l->server, &a->stream, l->port, l->is_tls);
}

static void on_closed(struct acceptor *a)
{
    struct listener *l = container_of(a, struct listener, acceptor);
    struct http_server *server = l->server;

    free(l->path);
    free(l);
    http_server_unref(server);
}

int http_server_listen(struct http_server *server, struct bound_socket *socket_consume,
    struct http_port port, struct err *reterr)
{
    struct listener *l = xcalloc(1, sizeof(*l));
    int r;

    l->server = server;
    l->port = port;
    l->is_tls = address_is_tls(socket_consume->url);
    decree_assert(!l->is_tls || server->config.tls != NULL);
    l->path = TAKE_PTR(socket_consume->path);
    list_add_tail(&server->listeners, &l->link);
    l->acceptor = (struct acceptor){.accept = on_connection, .closed = on_closed};
    r = acceptor_start(&l->acceptor, server->loop, socket_consume);
    if (r < 0) {
        (void)err_set(reterr, r, "cannot listen on %s: %s", socket_consume->url, uv_strerror(r));
    } else {
        log_info("listens for clients url=%s", socket_consume->url);
    }
    bound_socket_close(socket_consume);
    return r;
}

void listeners_close(struct http_server *server)
{
    while (!list_empty(&server->listeners)) {
        struct listener *l = list_entry(server->listeners.next, struct listener, link);

        list_del(&l->link);
        if (l->path != NULL) {
            (void)unlink(l->path);
        }
        http_server_ref(server);
        acceptor_close(&l->acceptor);
    }
}
