/* The options are rewritten before anybody reads their lists. So sockets, certificates, the log and
 * the list of members all see plain URLs with real ports, and a store that the supervisor restarts
 * keeps its ports. An advertised port 0 stands for the first port that was chosen for listening. */
#include "listen_urls.h"

#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "alloc.h"
#include "buf.h"

/* Sockets that keep the kernel from choosing a port twice. */
struct claims {
    int *fds; /* owned */
    size_t n;
};

static bool has_port_0(const char *url)
{
    const char *colon = strrchr(url, ':');

    return strncmp(url, "http", strlen("http")) == 0 && colon != NULL &&
        (strcmp(colon, ":0") == 0 || strcmp(colon, ":0/") == 0);
}

char *listen_url_with_port(const char *url, unsigned port)
{
    return has_port_0(url) ? xasprintf("%.*s:%u", (int)(strrchr(url, ':') - url), url, port)
                           : xstrdup(url);
}

/* Returns 0 if no port is free. The store then refuses the URL. */
static unsigned claim_port(struct claims *claims)
{
    struct sockaddr_in any = {.sin_family = AF_INET};
    socklen_t len = sizeof(any);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    if (fd < 0) {
        return 0;
    }
    LIST_ADD(claims->fds, claims->n) = fd;
    if (bind(fd, (struct sockaddr *)&any, len) == 0) {
        (void)getsockname(fd, (struct sockaddr *)&any, &len);
    }
    return ntohs(any.sin_port);
}

/* Replaces each port 0 by a claimed port, or without `claims` by `port`. Returns the first. */
static unsigned set_ports(
    struct options *o, enum option_id id, struct claims *claims, unsigned port)
{
    _cleanup_str_list_ struct str_list urls = str_list_split(option_string(o, id));
    _cleanup_strbuf_ struct strbuf text = {0};
    unsigned first = 0;

    for (size_t i = 0; i < urls.n; i++) {
        _cleanup_free_ char *url = NULL;

        if (has_port_0(urls.items[i])) {
            port = claims != NULL ? claim_port(claims) : port;
            first = first != 0 ? first : port;
        }
        url = listen_url_with_port(urls.items[i], port);
        strbuf_printf(&text, "%s%s", i > 0 ? "," : "", url);
    }
    if (first != 0) {
        free(o->values[id]);
        o->values[id] = strbuf_take_cstr(&text);
    }
    return first;
}

static void add_http_urls(struct options *o)
{
    _cleanup_free_ char *more = TAKE_PTR(o->values[OPT_LISTEN_CLIENT_HTTP_URLS]);
    _cleanup_free_ char *urls = xstrdup(option_string(o, OPT_LISTEN_CLIENT_URLS));
    char *origin;

    if (more == NULL || more[0] == '\0') {
        return;
    }
    origin = xasprintf("%s with %s", option_origin(o, OPT_LISTEN_CLIENT_URLS),
        option_origin(o, OPT_LISTEN_CLIENT_HTTP_URLS));
    free(o->origins[OPT_LISTEN_CLIENT_URLS]);
    free(o->values[OPT_LISTEN_CLIENT_URLS]);
    o->origins[OPT_LISTEN_CLIENT_URLS] = origin;
    o->values[OPT_LISTEN_CLIENT_URLS] = xasprintf("%s%s%s", urls, urls[0] != '\0' ? "," : "", more);
    if (!option_is_set(o, OPT_ADVERTISE_CLIENT_URLS)) {
        o->values[OPT_ADVERTISE_CLIENT_URLS] = TAKE_PTR(urls);
    }
}

void listen_urls_complete(struct options *o)
{
    struct claims claims = {0};
    unsigned client_port = set_ports(o, OPT_LISTEN_CLIENT_URLS, &claims, 0);
    unsigned peer_port = set_ports(o, OPT_LISTEN_PEER_URLS, &claims, 0);

    (void)set_ports(o, OPT_LISTEN_CLIENT_HTTP_URLS, &claims, 0);
    (void)set_ports(o, OPT_LISTEN_METRICS_URLS, &claims, 0);
    (void)set_ports(o, OPT_ADVERTISE_CLIENT_URLS, NULL, client_port);
    (void)set_ports(o, OPT_INITIAL_ADVERTISE_PEER_URLS, NULL, peer_port);
    for (size_t i = 0; i < claims.n; i++) {
        (void)close(claims.fds[i]);
    }
    free(claims.fds);
    add_http_urls(o);
}

bool listen_urls_have_both_schemes(const struct str_list *urls, const char *url)
{
    const char *rest = url + strcspn(url, ":");
    _cleanup_free_ char *plain = xasprintf("http%s", rest);
    _cleanup_free_ char *secure = xasprintf("https%s", rest);

    return names_find(urls->items, urls->n, plain) >= 0 &&
        names_find(urls->items, urls->n, secure) >= 0;
}
