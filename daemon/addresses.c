/* A socket inside the data directory can be bound only after the store has made and locked the
 * directory. All other sockets come first: if one of them fails, nothing was written. */
#include "addresses.h"

#include <errno.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "alloc.h"
#include "bytes.h"
#include "kept_sockets.h"
#include "listen_urls.h"
#include "log.h"

/* ---- what others are told ---- */

/* Returns the host on which this member listens at a port, if possible not a loopback address. NULL
 * if it listens there on all addresses, or not at all. */
static char *listened_host(const struct str_list *listened, unsigned port)
{
    _cleanup_free_ char *host = NULL;

    for (size_t i = 0; i < listened->n; i++) {
        _cleanup_address_ struct address a = {0};

        if (address_parse(listened->items[i], ADDRESS_CLIENT_URL, &a, NULL) < 0 || a.path != NULL ||
            a.port != port) {
            continue;
        }
        if (address_is_any(&a)) {
            return NULL;
        }
        if (host == NULL || !address_is_loopback(&a)) {
            free(host);
            host = TAKE_PTR(a.host);
        }
    }
    return TAKE_PTR(host);
}

/* Makes the advertised URL from a URL with the address 0.0.0.0 or ::. */
static int replace_any(struct address *a, const char *url, const struct str_list *listened,
    const char *option, char **ret, struct err *reterr)
{
    _cleanup_str_list_ struct str_list own = address_list_own(AF_INET, true);
    char *host = listened_host(listened, a->port);

    host = host != NULL ? host : address_routed();
    if (host == NULL && own.n == 1) {
        host = xstrdup(own.items[0]);
    }
    if (host == NULL) {
        return err_set(reterr, -EADDRNOTAVAIL,
            "%s stands for all addresses of this host, so others cannot use it, and no default "
            "route shows which address to advertise: write %s %s://HOST:%u",
            url, option, a->is_tls ? "https" : "http", a->port);
    }
    free(a->host);
    a->host = host;
    *ret = address_url(a);
    return 0;
}

/* Only a warning: a proxy on another host may add TLS, at the same port. */
static void check_scheme(const struct address *a, const char *url, const struct str_list *listened)
{
    for (size_t i = 0; a->path == NULL && i < listened->n; i++) {
        _cleanup_address_ struct address own = {0};

        if (address_parse(listened->items[i], ADDRESS_CLIENT_URL, &own, NULL) == 0 &&
            own.path == NULL && own.port == a->port && own.is_tls != a->is_tls &&
            !listen_urls_have_both_schemes(listened, listened->items[i]) &&
            (address_is_any(&own) || strcmp(own.host, a->host) == 0)) {
            log_warn("advertises %s, but listens on %s: write both with http:// or with https://",
                url, listened->items[i]);
        }
    }
}

/* The values of `advertised`, or else of `listened`. */
static int read_advertised(const struct options *o, enum option_id advertised,
    enum option_id listened, struct str_list *ret, char **ret_routed, struct err *reterr)
{
    bool is_peer = listened == OPT_LISTEN_PEER_URLS, given = option_is_set(o, advertised);
    const struct str_list *urls = option_list(o, given ? advertised : listened);
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < urls->n; i++) {
        _cleanup_address_ struct address a = {0};
        char *url = NULL;

        rc = address_parse(
            urls->items[i], is_peer ? ADDRESS_PEER_URL : ADDRESS_CLIENT_URL, &a, reterr);
        if (rc == 0) {
            check_scheme(&a, urls->items[i], option_list(o, listened));
        }
        if (rc < 0 || !address_is_any(&a)) {
            url = xstrdup(urls->items[i]);
        } else if (is_peer && !given && option_is_set(o, OPT_INITIAL_CLUSTER)) {
            /* The founding members are told there how to reach this member. */
            if (*ret_routed == NULL) {
                (void)replace_any(
                    &a, urls->items[i], option_list(o, listened), "", ret_routed, NULL);
            }
        } else {
            rc = replace_any(&a, urls->items[i], option_list(o, listened), option_name(advertised),
                &url, reterr);
            if (rc == 0) {
                log_info("advertises an address of this host instead of %s url=%s (for another "
                         "address, write it in %s)",
                    urls->items[i], url, option_name(advertised));
            }
        }
        if (url != NULL) {
            LIST_ADD(ret->items, ret->n) = url;
        }
    }
    return rc;
}

/* The name comes last: commands ask each member at its first URL. */
static void add_dns_name(const char *name, struct str_list *urls)
{
    for (size_t i = 0; i < urls->n && name[0] != '\0'; i++) {
        _cleanup_address_ struct address a = {0};

        if (address_parse(urls->items[i], ADDRESS_CLIENT_URL, &a, NULL) == 0 && a.path == NULL) {
            _cleanup_free_ char *url =
                xasprintf("%s://%s:%u", a.is_tls ? "https" : "http", name, a.port);

            if (urls->n < OPTION_ITEMS_MAX && names_find(urls->items, urls->n, url) < 0) {
                LIST_ADD(urls->items, urls->n) = TAKE_PTR(url);
            }
        }
    }
}

int addresses_advertise(const struct options *o, struct addresses *a, struct err *reterr)
{
    int rc = read_advertised(
        o, OPT_ADVERTISE_CLIENT_URLS, OPT_LISTEN_CLIENT_URLS, &a->client_urls, NULL, reterr);

    add_dns_name(option_string(o, OPT_DNS_NAME), &a->client_urls);
    return rc < 0 ? rc
                  : read_advertised(o, OPT_INITIAL_ADVERTISE_PEER_URLS, OPT_LISTEN_PEER_URLS,
                        &a->peer_urls, &a->routed_peer_url, reterr);
}

/* ---- sockets ---- */

static bool is_in_data_dir(const struct options *o, const char *path)
{
    _cleanup_free_ char *dir = option_data_dir(o);
    _cleanup_free_ char *here = dir[0] != '/' ? get_current_dir_name() : NULL;
    _cleanup_free_ char *absolute =
        xasprintf("%s%s%s/", here != NULL ? here : "", here != NULL ? "/" : "", dir);

    return strncmp(path, absolute, strlen(absolute)) == 0;
}

/* Leaves the socket unbound if it is on the other side of the data directory's border. */
static int bind_one(const struct options *o, const char *url, bool inside, struct bound_socket *ret,
    struct err *reterr)
{
    _cleanup_address_ struct address a = {0};
    int rc = address_parse(url, ADDRESS_CLIENT_URL, &a, reterr);

    if (rc == 0 && inside == (a.path != NULL && is_in_data_dir(o, a.path))) {
        rc = kept_sockets_take(url, ret) ? 0
                                         : bound_socket_open(url, ADDRESS_CLIENT_URL, ret, reterr);
    }
    return rc;
}

/* Binds the sockets inside the data directory, or all other sockets. */
static int bind_all(const struct options *o, bool inside, struct addresses *a, struct err *reterr)
{
    static const enum option_id ids[] = {
        OPT_LISTEN_CLIENT_URLS, OPT_LISTEN_METRICS_URLS, OPT_LISTEN_PEER_URLS};
    struct bound_socket *next = a->sockets;

    for (size_t k = 0; k < ARRAY_SIZE(ids); k++) {
        const struct str_list *urls = option_list(o, ids[k]);

        for (size_t i = 0; i < urls->n; i++) {
            int rc;

            if (!inside) {
                a->sockets[a->n_sockets++].fd = -1;
            }
            if (ids[k] == OPT_LISTEN_CLIENT_URLS && !address_is_tls(urls->items[i]) &&
                listen_urls_have_both_schemes(urls, urls->items[i])) {
                next++; /* the socket of the https:// URL serves both */
                continue;
            }
            rc = bind_one(o, urls->items[i], inside, next++, reterr);
            if (rc < 0) {
                err_prefix(reterr, "%s", option_origin(o, ids[k]));
                return rc;
            }
        }
    }
    return 0;
}

static bool share_port(const struct bound_socket *a, const struct bound_socket *b)
{
    _cleanup_address_ struct address x = {0}, y = {0};

    return a->fd >= 0 && b->fd >= 0 && address_parse(a->url, ADDRESS_CLIENT_URL, &x, NULL) == 0 &&
        address_parse(b->url, ADDRESS_CLIENT_URL, &y, NULL) == 0 && x.port != 0 &&
        x.port == y.port &&
        (address_is_any(&x) || address_is_any(&y) || strcmp(x.host, y.host) == 0);
}

/* The kernel lets a process bind several sockets to a port, and refuses only the second that
 * listens. A new cluster would be founded by then. */
static int check_ports(const struct addresses *a, struct err *reterr)
{
    for (size_t i = 0; i < a->n_sockets; i++) {
        for (size_t j = 0; j < i; j++) {
            if (share_port(&a->sockets[i], &a->sockets[j])) {
                return err_set(reterr, DECREE_EINVALID_CONFIG,
                    "cannot listen on both %s and %s: choose different ports", a->sockets[j].url,
                    a->sockets[i].url);
            }
        }
    }
    return 0;
}

static int bind_agent(const char *path, struct addresses *a, struct err *reterr)
{
    _cleanup_free_ char *url = xasprintf("unix://%s", path);

    return kept_sockets_take(url, &a->agent)
        ? 0
        : bound_socket_open(url, ADDRESS_CLIENT_URL, &a->agent, reterr);
}

int addresses_open(const struct options *o, struct addresses *ret, struct err *reterr)
{
    _cleanup_free_ char *agent = option_agent_socket(o);
    int rc;

    *ret = (struct addresses){.agent.fd = -1};
    rc = bind_all(o, false, ret, reterr);
    if (rc == 0) {
        rc = check_ports(ret, reterr);
    }
    if (rc == 0) {
        rc = addresses_advertise(o, ret, reterr);
    }
    if (rc == 0 && agent != NULL && !is_in_data_dir(o, agent)) {
        rc = bind_agent(agent, ret, reterr);
    }
    return rc;
}

int addresses_open_inside(const struct options *o, struct addresses *a, struct err *reterr)
{
    _cleanup_free_ char *path = option_agent_socket(o);
    int rc = bind_all(o, true, a, reterr);

    if (rc < 0) {
        return rc;
    }
    if (path == NULL) {
        log_warn("no socket for the agent: its default path in the data directory is longer than "
                 "the 107 bytes that a socket allows. The agent uses a client URL instead; "
                 "--agent-socket names a shorter path");
        return 0;
    }
    return a->agent.fd >= 0 ? 0 : bind_agent(path, a, reterr);
}

void addresses_close(struct addresses *a)
{
    for (size_t i = 0; i < a->n_sockets; i++) {
        bound_socket_close(&a->sockets[i]);
    }
    bound_socket_close(&a->agent);
    str_list_deinit(&a->client_urls);
    str_list_deinit(&a->peer_urls);
    free(TAKE_PTR(a->routed_peer_url));
}
