#include "conn_socket.h"

#include <stdio.h>

#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "http_server.h"

static void name_unix_peer(struct conn *c, struct budget_owner *owner)
{
    struct ucred cred;
    socklen_t len = sizeof(cred);
    uv_os_fd_t fd;

    if (uv_fileno(&c->handle, &fd) == 0 &&
        getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &cred, &len) == 0) {
        (void)snprintf(c->peer, sizeof(c->peer), "unix,pid=%d,uid=%u", (int)cred.pid, cred.uid);
        memcpy(owner->address, &cred.uid, sizeof(cred.uid));
        c->server->config.hooks->unix_peer(c, cred.uid);
    }
    owner->is_host = true;
}

static void set_tcp_options(struct conn *c)
{
    int unsent = TCP_UNSENT_BYTES;
    uv_os_fd_t fd;

    (void)uv_tcp_nodelay(&c->tcp, 1);
    (void)uv_tcp_keepalive(&c->tcp, 1, TCP_KEEPALIVE_S);
    if (uv_fileno(&c->handle, &fd) == 0) {
        (void)setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent, sizeof(unsent));
    }
}

static void name_tcp_peer(struct conn *c, struct budget_owner *owner)
{
    struct sockaddr_storage address;
    int len = sizeof(address), port;
    char name[48] = "?";

    if (uv_tcp_getpeername(&c->tcp, (struct sockaddr *)&address, &len) < 0) {
        return;
    }
    (void)uv_ip_name((struct sockaddr *)&address, name, sizeof(name));
    port = ntohs(address.ss_family == AF_INET6 ? ((struct sockaddr_in6 *)&address)->sin6_port
                                               : ((struct sockaddr_in *)&address)->sin_port);
    (void)snprintf(c->peer, sizeof(c->peer), "%s:%d", name, port);
    *owner = budget_owner_of(&address);
}

struct budget_owner conn_socket_prepare(struct conn *c)
{
    struct budget_owner owner = {0};

    if (c->handle.type == UV_NAMED_PIPE) {
        name_unix_peer(c, &owner);
    } else {
        set_tcp_options(c);
        name_tcp_peer(c, &owner);
    }
    return owner;
}

void conn_socket_acknowledge(const struct conn *c)
{
    const int on = 1;
    uv_os_fd_t fd;

    if (uv_fileno(&c->handle, &fd) == 0) {
        (void)setsockopt(fd, IPPROTO_TCP, TCP_QUICKACK, &on, sizeof(on));
    }
}

size_t conn_socket_untaken(const struct conn *c)
{
    int in_kernel = 0;
    uv_os_fd_t fd;

    if (uv_fileno(&c->handle, &fd) == 0) {
        (void)ioctl(fd, SIOCOUTQ, &in_kernel);
    }
    return uv_stream_get_write_queue_size(&c->stream) + (size_t)in_kernel;
}
