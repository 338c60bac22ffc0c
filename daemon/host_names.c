/* Collects the names from the options and the interfaces. The options have been checked. */
#include "host_names.h"

#include <ifaddrs.h>
#include <limits.h>
#include <netdb.h>
#include <string.h>

#include "alloc.h"

static void add_name(struct host_names *names, const char *name)
{
    for (size_t i = 0; i < names->n; i++) {
        if (strcmp(names->items[i], name) == 0) {
            return;
        }
    }
    if (names->n < HOST_NAMES_MAX && strchr(name, '%') == NULL) { /* no address of one link only */
        names->items[names->n++] = xstrdup(name);
    }
}

static void add_interfaces(struct host_names *names)
{
    struct ifaddrs *all = NULL;

    (void)getifaddrs(&all);
    for (const struct ifaddrs *i = all; i != NULL; i = i->ifa_next) {
        int family = i->ifa_addr != NULL ? i->ifa_addr->sa_family : AF_UNSPEC;
        char text[NI_MAXHOST];

        if ((family == AF_INET || family == AF_INET6) &&
            getnameinfo(i->ifa_addr,
                family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6), text,
                sizeof(text), NULL, 0, NI_NUMERICHOST) == 0) {
            add_name(names, text);
        }
    }
    freeifaddrs(all);
}

/* The option is a list of URLs or of names. */
static void add_option(struct host_names *names, const struct options *o, enum option_id id)
{
    _cleanup_option_list_ struct option_list list = {0};

    (void)option_list(o, id, &list, NULL);
    for (size_t i = 0; i < list.n; i++) {
        _cleanup_address_ struct address a = {0};

        if (address_parse(list.items[i], ADDRESS_CLIENT_URL, &a, NULL) < 0) {
            add_name(names, strcmp(list.items[i], "*") != 0 ? list.items[i] : "localhost");
        } else if (address_is_any(&a)) {
            add_name(names, a.host); /* the agent beside the member may dial it */
            add_interfaces(names);
        } else if (a.host != NULL) {
            add_name(names, a.host);
        }
    }
}

struct host_names host_names_of(const struct options *o)
{
    char host[HOST_NAME_MAX + 1] = "";
    struct host_names ret = {0};

    add_name(&ret, "localhost");
    if (gethostname(host, sizeof(host) - 1) == 0 && host[0] != '\0') {
        add_name(&ret, host);
    }
    add_option(&ret, o, OPT_ADVERTISE_CLIENT_URLS);
    add_option(&ret, o, OPT_HOST_WHITELIST);
    add_option(&ret, o, OPT_LISTEN_CLIENT_URLS);
    add_option(&ret, o, OPT_LISTEN_METRICS_URLS);
    return ret;
}

void host_names_deinit(struct host_names *names)
{
    while (names->n > 0) {
        free((char *)names->items[--names->n]);
    }
}
