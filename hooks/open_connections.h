/* A balancer of TCP moves only new connections, so browsers stay on a drained host. A restart of
 * the application would then fail their requests. This helper reloads nginx or HAProxy if its
 * workers still have visitors. The old workers finish their requests and close their connections,
 * and the browsers connect to another host. */
#ifndef DECREE_HOOKS_OPEN_CONNECTIONS_H
#define DECREE_HOOKS_OPEN_CONNECTIONS_H

#include "buf.h"

#define OPEN_CONNECTIONS_WORD "close-connections"

/* A row of /proc/net/tcp or /proc/net/tcp6. */
struct tcp_row {
    uint16_t port; /* the local port */
    bool listens, is_established;
    uint64_t inode;
};

/* Returns false for any other line, such as the titles. */
bool tcp_row_parse(const char *line, struct tcp_row *ret);

/* The helper. The words follow OPEN_CONNECTIONS_WORD: the milliseconds for which it waits for the
 * old workers, and then a pidfile or a unit for each master. It exits with 1 if a master has kept
 * its connections, because it cannot be reloaded. */
_noreturn_ void open_connections_main(char *const *words);

#endif
