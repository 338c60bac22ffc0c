/* Collects the names from the options and the interfaces. The options have been checked. */
#include "host_names.h"

#include <string.h>
#include <sys/socket.h>

#include "alloc.h"
#include "bytes.h"

enum { NAMES_MAX = 256 };

/* An address with % is valid on a single link only. */
static void add_name(struct str_list *names, const char *name)
{
    if (names->n < NAMES_MAX && name[0] != '\0' && strchr(name, '%') == NULL &&
        names_find(names->items, names->n, name) < 0) {
        LIST_ADD(names->items, names->n) = xstrdup(name);
    }
}

static void add_interfaces(struct str_list *names, int family)
{
    _cleanup_str_list_ struct str_list own = address_list_own(family, false);

    for (size_t i = 0; i < own.n; i++) {
        add_name(names, own.items[i]);
    }
}

/* The option is a list of URLs or of names. */
static void add_option(struct str_list *names, const struct options *o, enum option_id id)
{
    const struct str_list *list = option_list(o, id);

    for (size_t i = 0; i < list->n; i++) {
        _cleanup_address_ struct address a = {0};

        if (address_parse(list->items[i], ADDRESS_CLIENT_URL, &a, NULL) < 0) {
            add_name(names, strcmp(list->items[i], "*") != 0 ? list->items[i] : "localhost");
        } else if (address_is_any(&a)) {
            add_name(names, a.host); /* the agent beside the member may dial it */
            add_interfaces(names, AF_INET);
            add_interfaces(names, AF_INET6);
        } else if (a.host != NULL) {
            add_name(names, a.host);
        }
    }
}

struct str_list host_names_of(const struct options *o)
{
    struct str_list ret = {0};

    add_name(&ret, "localhost");
    add_name(&ret, address_host_name());
    add_name(&ret, option_string(o, OPT_DNS_NAME));
    add_option(&ret, o, OPT_ADVERTISE_CLIENT_URLS);
    add_option(&ret, o, OPT_HOST_WHITELIST);
    add_option(&ret, o, OPT_LISTEN_CLIENT_URLS);
    add_option(&ret, o, OPT_LISTEN_METRICS_URLS);
    return ret;
}
