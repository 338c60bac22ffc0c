/* systemd passes the sockets as descriptors from 3 on, each with a name. A socket from the previous
 * process has the name KEPT. systemd closes these sockets itself when the unit stops. */
#include "kept_sockets.h"

#include <errno.h>
#include <netdb.h>
#include <string.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include "alloc.h"

#define KEPT "kept"

static uint64_t received, taken; /* sets of descriptors */

enum { FD_MAX = 63 };
_Static_assert(SD_LISTEN_FDS_START + 2 * OPTION_ITEMS_MAX < FD_MAX, "a bit for each socket");

static bool has(uint64_t set, int fd)
{
    return fd <= FD_MAX && (set >> fd & 1) != 0;
}

static bool listens_on(int fd, const char *url)
{
    _cleanup_address_ struct address a = {0};
    _cleanup_free_ char *port = NULL;
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE}, *found;
    int rc;

    if (address_parse(url, ADDRESS_CLIENT_URL, &a, NULL) < 0) {
        return false;
    }
    if (a.path != NULL) { /* the file may have gone with a data directory that was replaced */
        return sd_is_socket_unix(fd, SOCK_STREAM, 1, a.path, 0) > 0 && access(a.path, F_OK) == 0;
    }
    port = xasprintf("%u", a.port);
    if (getaddrinfo(a.host, port, &hints, &found) != 0) {
        return false;
    }
    rc = sd_is_socket_sockaddr(fd, SOCK_STREAM, found->ai_addr, found->ai_addrlen, 1);
    freeaddrinfo(found);
    return rc > 0;
}

static bool is_in_option(int fd, const struct options *o, enum option_id id)
{
    const struct str_list *urls = option_list(o, id);

    for (size_t i = 0; i < urls->n; i++) {
        if (listens_on(fd, urls->items[i])) {
            return true;
        }
    }
    return false;
}

static bool is_configured(int fd, const struct options *o)
{
    _cleanup_free_ char *path = option_agent_socket(o);
    _cleanup_free_ char *agent = xasprintf("unix://%s", path != NULL ? path : "");

    return listens_on(fd, agent) || is_in_option(fd, o, OPT_LISTEN_CLIENT_URLS) ||
        is_in_option(fd, o, OPT_LISTEN_METRICS_URLS);
}

int kept_sockets_receive(const struct options *o, struct err *reterr)
{
    _cleanup_free_ char **names = NULL;
    int n = sd_listen_fds_with_names(1, &names), rc = 0;

    for (int i = 0; i < n; i++) {
        _cleanup_free_ char *name = names[i];
        int fd = SD_LISTEN_FDS_START + i;

        if (fd <= FD_MAX && is_configured(fd, o)) {
            received |= UINT64_C(1) << fd;
        } else if (strcmp(name, KEPT) == 0) {
            /* Frees the port at once, although systemd still has a descriptor. */
            (void)shutdown(fd, SHUT_RDWR);
            (void)close(fd);
        } else {
            rc = err_set(reterr, -EINVAL,
                "%s listens on an address that is not in listen-client-urls (%s): correct it with "
                "systemctl edit %s, or run systemctl disable --now %s",
                name, option_string(o, OPT_LISTEN_CLIENT_URLS), name, name);
        }
    }
    return rc;
}

bool kept_sockets_take(const char *url, struct bound_socket *ret)
{
    for (int fd = SD_LISTEN_FDS_START; fd <= FD_MAX; fd++) {
        if (has(received & ~taken, fd) && listens_on(fd, url)) {
            taken |= UINT64_C(1) << fd;
            *ret = (struct bound_socket){.fd = fd, .url = xstrdup(url)};
            return true;
        }
    }
    return false;
}

void kept_sockets_add(struct bound_socket *s)
{
    /* systemd drops a socket that does not listen. */
    if (!has(received, s->fd) && listen(s->fd, SOMAXCONN) == 0 &&
        sd_pid_notify_with_fds(0, 0, "FDSTORE=1\nFDNAME=" KEPT, &s->fd, 1) > 0) {
        free(TAKE_PTR(s->path));
    }
}

void kept_sockets_release(void)
{
    (void)sd_notify(0, "FDSTOREREMOVE=1\nFDNAME=" KEPT);
}
