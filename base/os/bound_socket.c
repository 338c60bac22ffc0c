#include "bound_socket.h"

#include <errno.h>
#include <netdb.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "alloc.h"
#include "log.h"

enum { SOCKET_MODE = 0660 };

static int cannot_listen(const char *url, int code, struct err *reterr)
{
    const char *advice = code == -EADDRINUSE
        ? " (ss -ltnp shows the process that uses the port: stop it, or choose another port)"
        : code == -EADDRNOTAVAIL ? " (this host has no such address: ip address lists all)"
        : code == -EACCES        ? " (only root may use ports below 1024 and directories of root)"
                                 : "";

    return err_set(reterr, code, "cannot listen on %s: %s%s", url, strerror(-code), advice);
}

static int new_socket(int family)
{
    int fd = socket(family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

    return fd >= 0 ? fd : -errno;
}

/* ---- TCP ---- */

static int bind_tcp(const char *url, const struct address *a, int *ret_fd, struct err *reterr)
{
    _cleanup_free_ char *port = xasprintf("%u", a->port);
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE}, *found;
    int on = 1;
    int rc = getaddrinfo(a->host, port, &hints, &found);

    if (rc != 0) {
        return err_set(
            reterr, -EADDRNOTAVAIL, "cannot listen on %s: %s: %s", url, a->host, gai_strerror(rc));
    }
    rc = *ret_fd = new_socket(found->ai_family);
    if (rc >= 0) {
        /* A port is free although connections of an earlier process are still closing. */
        (void)setsockopt(*ret_fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
        rc = bind(*ret_fd, found->ai_addr, found->ai_addrlen) < 0 ? -errno : 0;
    }
    freeaddrinfo(found);
    return rc < 0 ? cannot_listen(url, rc, reterr) : 0;
}

/* ---- unix sockets ---- */

/* Removes a socket file which a dead process has left. Any other file stays, and is an error. */
static int clear_stale(const char *url, const struct sockaddr_un *address, struct err *reterr)
{
    _cleanup_close_ int fd = -1;
    struct stat st;
    int rc;

    if (lstat(address->sun_path, &st) < 0) {
        return errno == ENOENT ? 0 : cannot_listen(url, -errno, reterr);
    }
    if (!S_ISSOCK(st.st_mode)) {
        return err_set(reterr, -EADDRINUSE, "cannot listen on %s: the file is no socket", url);
    }
    fd = new_socket(AF_UNIX);
    if (fd < 0) {
        return cannot_listen(url, fd, reterr);
    }
    rc = connect(fd, (const struct sockaddr *)address, sizeof(*address)) < 0 ? -errno : 0;
    if (rc == -EACCES) {
        return err_set(reterr, rc,
            "cannot listen on %s: the file exists, and this user may not connect to it. If ss -lx "
            "does not list it, remove it",
            url);
    }
    if (rc != -ECONNREFUSED) {
        return err_set(reterr, -EADDRINUSE, "cannot listen on %s: another process serves it", url);
    }
    log_info("replaces a socket file without a process path=%s", address->sun_path);
    if (unlink(address->sun_path) < 0 && errno != ENOENT) {
        return err_set(reterr, -errno, "cannot replace %s: %s", url, strerror(errno));
    }
    return 0;
}

/* The umask sets the mode at once: with a chmod after bind, everybody could connect in between. */
static int bind_unix(const char *url, const char *path, int *ret_fd, struct err *reterr)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    mode_t mask;
    int rc;

    decree_assert(strlen(path) < sizeof(address.sun_path)); /* address_parse has checked it */
    memcpy(address.sun_path, path, strlen(path));
    rc = clear_stale(url, &address, reterr);
    if (rc < 0) {
        return rc;
    }
    rc = *ret_fd = new_socket(AF_UNIX);
    if (rc >= 0) {
        mask = umask(0777 & ~SOCKET_MODE);
        rc = bind(*ret_fd, (const struct sockaddr *)&address, sizeof(address)) < 0 ? -errno : 0;
        (void)umask(mask);
    }
    /* Listens at once: a second process takes the file of a socket that does not listen for stale.
     */
    if (rc == 0 && listen(*ret_fd, SOMAXCONN) < 0) {
        rc = -errno;
        (void)unlink(path);
    }
    return rc < 0 ? cannot_listen(url, rc, reterr) : 0;
}

int bound_socket_open(
    const char *url, enum address_use use, struct bound_socket *ret, struct err *reterr)
{
    _cleanup_address_ struct address a = {0};
    int rc = address_parse(url, use, &a, reterr);

    *ret = (struct bound_socket){.fd = -1};
    if (rc == 0) {
        rc = a.path != NULL ? bind_unix(url, a.path, &ret->fd, reterr)
                            : bind_tcp(url, &a, &ret->fd, reterr);
    }
    if (rc == 0) {
        ret->url = xstrdup(url);
        ret->path = TAKE_PTR(a.path);
    } else {
        bound_socket_close(ret);
    }
    return rc;
}

void bound_socket_close(struct bound_socket *s)
{
    if (s->path != NULL) {
        (void)unlink(s->path);
    }
    cleanup_close_(&s->fd);
    free(s->url);
    free(s->path);
    *s = (struct bound_socket){.fd = -1};
}
