/* systemd passes its sockets as descriptors from 3 on, each with the name of an option. */
#include "gateway_socket.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <systemd/sd-daemon.h>

#include "bound_socket.h"
#include "log.h"

/* Returns whether systemd has passed any socket for the option. */
static bool take_passed(const char *option, int type, struct gateway_sockets *ret)
{
    _cleanup_free_ char **names = NULL;
    int n = sd_listen_fds_with_names(0, &names);
    bool has_any = false;

    for (int i = 0; i < n; i++) {
        int fd = SD_LISTEN_FDS_START + i;

        if (strcmp(names[i], option) == 0) {
            has_any = true;
            if (sd_is_socket(fd, AF_UNSPEC, type, -1) > 0 && ret->n < GATEWAY_SOCKETS_MAX) {
                (void)fcntl(fd, F_SETFL, O_NONBLOCK);
                ret->fds[ret->n++] = fd;
            }
        }
        free(names[i]);
    }
    return has_any;
}

static int open_stream(const char *text, struct err *reterr)
{
    _cleanup_(bound_socket_close) struct bound_socket s = {.fd = -1};
    int rc = bound_socket_open(text, ADDRESS_ENDPOINT, &s, reterr);

    if (rc == 0 && listen(s.fd, SOMAXCONN) < 0) {
        return err_because(reterr, -errno, "cannot listen on %s", text);
    }
    if (rc < 0) {
        return rc;
    }
    return TAKE_FD(s.fd);
}

static int open_datagram(const char *text, const struct address *a, struct err *reterr)
{
    _cleanup_free_ char *port = xasprintf("%u", a->port);
    _cleanup_close_ int fd = -1;
    struct addrinfo hints = {.ai_socktype = SOCK_DGRAM, .ai_flags = AI_PASSIVE}, *found;
    int rc = getaddrinfo(a->host, port, &hints, &found);

    if (rc != 0) {
        return err_set(reterr, -EADDRNOTAVAIL, "cannot listen on %s: %s", text, gai_strerror(rc));
    }
    fd = socket(found->ai_family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    rc = fd < 0 || bind(fd, found->ai_addr, found->ai_addrlen) < 0 ? -errno : 0;
    freeaddrinfo(found);
    if (rc < 0) {
        return err_set(reterr, rc, "cannot listen on %s for UDP: %s (ss -lunp lists ports in use)",
            text, strerror(-rc));
    }
    return TAKE_FD(fd);
}

static int open_one(const char *text, int type, struct err *reterr)
{
    _cleanup_address_ struct address a = {0};

    if (address_parse(text, ADDRESS_ENDPOINT, &a, NULL) < 0 || a.is_tls || a.path != NULL) {
        return err_set(
            reterr, -EINVAL, "\"%s\" is not HOST:PORT, as 127.0.0.1:8053 or [::1]:8053", text);
    }
    return type == SOCK_STREAM ? open_stream(text, reterr) : open_datagram(text, &a, reterr);
}

int gateway_sockets_open(const struct gateway_options *o, const char *option, int type,
    struct gateway_sockets *ret, struct err *reterr)
{
    _cleanup_str_list_ struct str_list addresses = str_list_split(gateway_option(o, option));

    ret->n = 0;
    if (take_passed(option, type, ret)) {
        log_info("uses the sockets of systemd instead of --%s sockets=%zu", option, ret->n);
        return 0;
    }
    for (size_t i = 0; i < addresses.n; i++) {
        int fd = addresses.n <= GATEWAY_SOCKETS_MAX
            ? open_one(addresses.items[i], type, reterr)
            : err_set(reterr, -EINVAL, "name at most %d addresses", GATEWAY_SOCKETS_MAX);

        if (fd < 0) {
            while (ret->n > 0) {
                (void)close(ret->fds[--ret->n]);
            }
            return gateway_option_blame(o, option, reterr);
        }
        ret->fds[ret->n++] = fd;
    }
    return 0;
}
