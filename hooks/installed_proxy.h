/* How this host runs nginx or HAProxy, for `decree adopt`. Blocks. */
#ifndef DECREE_HOOKS_INSTALLED_PROXY_H
#define DECREE_HOOKS_INSTALLED_PROXY_H

#include "proxy_servers.h"

struct installed_proxy {
    char *arguments; /* owned; the words that name its files, or "" */
    struct proxy_servers servers;
};

/* Any other program than "nginx" and "haproxy" has no arguments and no servers. */
struct installed_proxy installed_proxy_find(const char *program);
void installed_proxy_deinit(struct installed_proxy *p);

#endif
