/* How this host runs nginx or HAProxy, for `decree site init --from`. Blocks. */
#ifndef DECREE_HOOKS_INSTALLED_PROXY_H
#define DECREE_HOOKS_INSTALLED_PROXY_H

#include "proxy_servers.h"

struct installed_proxy {
    const char *program; /* also the name of its unit; NULL: there is none */
    char *check;         /* owned; a command line */
    struct proxy_servers servers;
};

/* The proxy to whose configuration this file or directory belongs. */
struct installed_proxy installed_proxy_find(const char *path);
void installed_proxy_deinit(struct installed_proxy *p);

#endif
