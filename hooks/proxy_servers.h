/* Lists the virtual hosts of nginx or HAProxy, so that `decree adopt` can propose URLs. This is
 * a guess from names and ports, and only a request shows whether it is right. */
#ifndef DECREE_HOOKS_PROXY_SERVERS_H
#define DECREE_HOOKS_PROXY_SERVERS_H

#include "bytes.h"
#include "str_list.h"

struct proxy_port {
    unsigned number;
    bool has_tls;
};

/* All owned. */
struct proxy_server {
    char *name;               /* fits a URL; NULL: it has no such name */
    struct proxy_port *ports; /* that loopback reaches */
    size_t n_ports;
    char *other_address; /* that loopback does not reach; or NULL */
};

/* Begin with {0}. */
struct proxy_servers {
    struct proxy_server *items;
    size_t n;
};

/* Follows `include` from this directory, unless it is NULL. */
void proxy_servers_read_nginx(struct proxy_servers *all, struct bytes text, const char *directory);
/* The text of all its files, in their order. */
void proxy_servers_read_haproxy(struct proxy_servers *all, struct bytes text);
/* The front page at each of its ports, first with TLS. */
struct str_list proxy_server_urls(const struct proxy_servers *all, const struct proxy_server *s);
void proxy_servers_deinit(struct proxy_servers *all);

#endif
