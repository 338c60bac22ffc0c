/* The parser of addresses. There is a function for each form. It returns NULL, or the mistake in
 * the text as a part of a sentence, and address_parse makes the message of it. */
#include "address.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/un.h>
#include <sys/utsname.h>

#include "alloc.h"

static const char *const examples[] = {
    [ADDRESS_ENDPOINT] = "http://127.0.0.1:2379 or unix:///run/decree/agent.sock",
    [ADDRESS_CLIENT_URL] = "http://127.0.0.1:2379 or unix:///run/decree/client.sock",
    [ADDRESS_PEER_URL] = "http://10.0.0.1:2380",
};

/* Moves *text behind prefix, if it begins so. */
static bool skip(const char **text, const char *prefix)
{
    size_t len = strlen(prefix);

    if (strncmp(*text, prefix, len) != 0) {
        return false;
    }
    *text += len;
    return true;
}

static const char *read_path(const char *path, struct address *ret)
{
    if (path[0] != '/') {
        return "the path of a socket must be absolute";
    }
    if (strlen(path) >= sizeof(((struct sockaddr_un *)NULL)->sun_path)) {
        return "the path of a socket has at most 107 bytes";
    }
    ret->path = xstrdup(path);
    return NULL;
}

/* Hosts are written into HTTP heads and into lists with commas: no character may end a line, a URL
 * or an element there. */
static bool is_host(const char *p, const char *end)
{
    bool ok = p < end;

    for (; p < end; p++) {
        ok = ok && *p > ' ' && *p < 0x7f && strchr("/,=?#@[]\"\\", *p) == NULL;
    }
    return ok;
}

static const char *read_host_and_port(const char *host, bool slash_allowed, struct address *ret)
{
    const char *colon = strrchr(host, ':');
    const char *end = colon;
    const char *p = colon != NULL ? colon + 1 : "";
    unsigned port = 0;

    for (; *p >= '0' && *p <= '9' && port <= UINT16_MAX; p++) {
        port = port * 10 + (unsigned)(*p - '0');
    }
    if (port == 0 || port > UINT16_MAX || (*p != '\0' && *p != '/')) {
        return "it must end with a port from 1 to 65535";
    }
    if (*p == '/' && (!slash_allowed || p[1] != '\0')) {
        return "a path cannot follow the port";
    }
    if (strchr(host, '@') != NULL) {
        return "a user or a password cannot be a part of it";
    }
    if (*host == '[' && end[-1] == ']') {
        host++;
        end--;
    } else if (memchr(host, ':', (size_t)(end - host)) != NULL) {
        return "an IPv6 address needs brackets";
    }
    if (!is_host(host, end)) {
        return "the host is not a name or an IP address";
    }
    ret->host = xstrndup(host, (size_t)(end - host));
    ret->port = (uint16_t)port;
    return NULL;
}

int address_parse(const char *text, enum address_use use, struct address *ret, struct err *reterr)
{
    const char *rest = text;
    const char *wrong;

    *ret = (struct address){0};
    if (skip(&rest, "https://")) {
        ret->is_tls = true;
        wrong = read_host_and_port(rest, use != ADDRESS_PEER_URL, ret);
    } else if (use != ADDRESS_PEER_URL && skip(&rest, "unix://")) {
        wrong = read_path(rest, ret);
    } else if (skip(&rest, "http://") || (use == ADDRESS_ENDPOINT && strstr(text, ":/") == NULL)) {
        wrong = read_host_and_port(rest, use != ADDRESS_PEER_URL, ret);
    } else {
        wrong = "it must begin with http://";
    }
    if (wrong != NULL) {
        const char *at = strrchr(text, '@'); /* a password may stand before it */

        address_deinit(ret);
        return err_set(reterr, DECREE_EINVALID_CONFIG,
            "\"%s%s\" cannot be used: %s; write for example %s", at != NULL ? "…" : "",
            at != NULL ? at : text, wrong, examples[use]);
    }
    return 0;
}

void address_drop_slash(char *url)
{
    const char *host = url;
    size_t len;

    if ((skip(&host, "http://") || skip(&host, "https://")) && (len = strlen(host)) > 0 &&
        host[len - 1] == '/') {
        url[strlen(url) - 1] = '\0';
    }
}

bool address_is_tls(const char *url)
{
    return skip(&url, "https://");
}

bool address_is_loopback(const struct address *a)
{
    return a->host != NULL &&
        (strncmp(a->host, "127.", 4) == 0 || strcmp(a->host, "::1") == 0 ||
            strcmp(a->host, "localhost") == 0);
}

bool address_is_any(const struct address *a)
{
    static const struct in6_addr any = {0};
    struct in6_addr parsed;

    return a->host != NULL &&
        ((inet_pton(AF_INET, a->host, &parsed) == 1 && memcmp(&parsed, &any, 4) == 0) ||
            (inet_pton(AF_INET6, a->host, &parsed) == 1 && memcmp(&parsed, &any, 16) == 0));
}

char *address_url(const struct address *a)
{
    if (a->host == NULL) {
        return xstrdup("http://localhost");
    }
    return xasprintf(strchr(a->host, ':') != NULL ? "%s://[%s]:%u" : "%s://%s:%u",
        a->is_tls ? "https" : "http", a->host, a->port);
}

struct tls_files tls_files_of(const char *ca, const char *cert, const char *key)
{
    return (struct tls_files){.ca = ca != NULL && ca[0] != '\0' ? ca : NULL,
        .cert = cert != NULL && cert[0] != '\0' ? cert : NULL,
        .key = key != NULL && key[0] != '\0' ? key : NULL};
}

bool address_is_ip(const char *host)
{
    struct in6_addr parsed;

    return inet_pton(AF_INET, host, &parsed) == 1 || inet_pton(AF_INET6, host, &parsed) == 1;
}

const char *address_host_name(void)
{
    static _Thread_local struct utsname system;

    (void)uname(&system);
    return system.nodename;
}

int address_read_own(int family, bool only_external, struct str_list *ret)
{
    socklen_t len = family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);
    struct ifaddrs *all = NULL;
    char text[NI_MAXHOST];
    struct str_list own = {0};

    if (getifaddrs(&all) < 0) {
        return -errno;
    }
    for (const struct ifaddrs *i = all; i != NULL; i = i->ifa_next) {
        if (i->ifa_addr != NULL && i->ifa_addr->sa_family == family &&
            (!only_external || (i->ifa_flags & (IFF_UP | IFF_LOOPBACK)) == IFF_UP) &&
            getnameinfo(i->ifa_addr, len, text, sizeof(text), NULL, 0, NI_NUMERICHOST) == 0 &&
            strchr(text, '%') == NULL) {
            LIST_ADD(own.items, own.n) = xstrdup(text);
        }
    }
    freeifaddrs(all);
    *ret = own;
    return 0;
}

struct str_list address_list_own(int family, bool only_external)
{
    struct str_list own = {0};

    (void)address_read_own(family, only_external, &own);
    return own;
}

void address_deinit(struct address *a)
{
    free(a->host);
    free(a->path);
    *a = (struct address){0};
}

/* Connecting a datagram socket sends nothing. */
char *address_routed(void)
{
    /* For documentation (RFC 5737, RFC 3849), so usually behind the default route. */
    static const char *const outside[] = {"192.0.2.1", "2001:db8::1"};
    char *host = NULL;

    for (size_t i = 0; host == NULL && i < ARRAY_SIZE(outside); i++) {
        struct addrinfo hints = {.ai_socktype = SOCK_DGRAM, .ai_flags = AI_NUMERICHOST}, *to;
        struct sockaddr_storage own;
        socklen_t len = sizeof(own);
        char text[NI_MAXHOST];
        _cleanup_close_ int fd = -1;

        if (getaddrinfo(outside[i], "9", &hints, &to) != 0) {
            continue;
        }
        fd = socket(to->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        if (fd >= 0 && connect(fd, to->ai_addr, to->ai_addrlen) == 0 &&
            getsockname(fd, (struct sockaddr *)&own, &len) == 0 &&
            getnameinfo(
                (struct sockaddr *)&own, len, text, sizeof(text), NULL, 0, NI_NUMERICHOST) == 0) {
            host = xstrdup(text);
        }
        freeaddrinfo(to);
    }
    return host;
}

/* getifaddrs needs a netlink socket, which a sandbox may forbid. This call needs none. */
static char *first_ipv4(void)
{
    struct ifreq all[64];
    struct ifconf list = {.ifc_len = sizeof(all), .ifc_req = all};
    _cleanup_close_ int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    size_t n = ioctl(fd, SIOCGIFCONF, &list) == 0 ? (size_t)list.ifc_len / sizeof(all[0]) : 0;
    char text[NI_MAXHOST];

    for (size_t i = 0; i < n; i++) {
        if (getnameinfo(&all[i].ifr_addr, sizeof(struct sockaddr_in), text, sizeof(text), NULL, 0,
                NI_NUMERICHOST) == 0 &&
            ioctl(fd, SIOCGIFFLAGS, &all[i]) == 0 &&
            (all[i].ifr_flags & (IFF_UP | IFF_LOOPBACK)) == IFF_UP) {
            return xstrdup(text);
        }
    }
    return NULL;
}

char *address_of_host(void)
{
    _cleanup_str_list_ struct str_list six = {0};
    char *found = address_routed();

    found = found != NULL ? found : first_ipv4();
    if (found == NULL) {
        six = address_list_own(AF_INET6, true);
    }
    return six.n > 0 ? xstrdup(six.items[0]) : found;
}
