/* Opens a route to one host after the other, and offers it on the tunnel's socket. This is a
 * process of its own, so the command never waits for a new connection, and a killed command leaves
 * neither an ssh nor a socket. */
#include "tunnel_keeper.h"

#include <errno.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "connect_client.h"
#include "file.h"
#include "ssh_process.h"

enum {
    PAUSE_MS = 500, /* before the next connection, once the tunnel has worked */
    REST_MS = 60 * 1000,
};

struct tunnel_keeper {
    struct keeper *keeper;
    struct route route;
    int listener_fd; /* with ROUTE_CONNECTS */
};

/* ---- one host ---- */

/* Returns the descriptor, or -1. */
static int listen_in(const char *directory)
{
    _cleanup_close_ int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    struct sockaddr_un address = {.sun_family = AF_UNIX};

    (void)snprintf(address.sun_path, sizeof(address.sun_path), "%s/" TUNNEL_SOCKET, directory);
    if (fd < 0 || bind(fd, (const struct sockaddr *)&address, sizeof(address)) < 0) {
        return -1;
    }
    return listen(fd, SOMAXCONN) == 0 ? TAKE_FD(fd) : -1;
}

static bool offer_route(struct tunnel_keeper *t)
{
    const int directory_fd = t->keeper->directory_fd;

    switch (t->route.kind) {
    case ROUTE_CONNECTS:
        t->listener_fd = listen_in(t->keeper->directory);
        return t->listener_fd >= 0;
    case ROUTE_FORWARDS:
        return renameat(directory_fd, ROUTE_FORWARDER, directory_fd, TUNNEL_SOCKET) == 0;
    default:
        return false;
    }
}

static bool connect_to(struct tunnel_keeper *t, const char *host)
{
    t->route.host = host;
    route_open(&t->route, t->keeper);
    if (!offer_route(t)) {
        route_close(&t->route, t->keeper);
        return false;
    }
    (void)file_write_at(t->keeper->directory_fd, TUNNEL_HOST, bytes_str(host));
    return true;
}

/* Returns when the connection is lost. */
static void serve(struct tunnel_keeper *t)
{
    struct keeper *k = t->keeper;

    if (t->route.kind == ROUTE_CONNECTS) {
        /* After a change of the network, all shared connections hang. */
        if (connect_client_run(&t->route, k, t->listener_fd) == -ETIMEDOUT) {
            t->route.may_share = false;
        }
        (void)close(t->listener_fd);
    } else {
        while (keeper_has_ssh(k)) {
            keeper_rest(k, REST_MS);
        }
    }
    (void)unlinkat(k->directory_fd, TUNNEL_SOCKET, 0);
    route_close(&t->route, k);
}

/* ---- all hosts ---- */

/* Returns the position of the connected host. */
static size_t connect_first(struct tunnel_keeper *t, const struct str_list *hosts, int report_fd)
{
    _cleanup_strbuf_ struct strbuf report = {0};

    for (size_t i = 0; i < hosts->n; i++) {
        _cleanup_free_ char *errors = NULL, *line = NULL;

        if (connect_to(t, hosts->items[i])) {
            (void)file_write_all(report_fd, BYTES_LITERAL(TUNNEL_READY));
            (void)close(report_fd);
            return i;
        }
        errors = keeper_load(t->keeper, KEEPER_ERRORS);
        line = ssh_explain(hosts->items[i], errors);
        strbuf_printf(&report, "\n  %s", line);
    }
    (void)file_write_all(report_fd, strbuf_bytes(&report));
    keeper_quit(t->keeper);
}

/* A server may ban an address after a few failed logins, so a denial ends the tries at a host. */
void tunnel_keeper_main(struct keeper *k, const struct str_list *hosts, int report_fd)
{
    struct tunnel_keeper t = {k, .route.may_share = true};
    bool *denies = xcalloc(hosts->n, sizeof(*denies));
    size_t at = connect_first(&t, hosts, report_fd);

    for (;;) {
        if (t.route.kind != ROUTE_NONE) {
            serve(&t);
        }
        at = (at + 1) % hosts->n;
        if (!denies[at]) {
            if (connect_to(&t, hosts->items[at])) {
                continue;
            }
            denies[at] = keeper_has_heard(k, "Permission denied");
            keeper_rest(k, 0); /* takes the news of the failed ssh */
        }
        keeper_rest(k, PAUSE_MS);
    }
}
