/* Changes the servers of a running HAProxy, and reads them back (haproxy_socket.h). */
#ifndef DECREE_HOOKS_HAPROXY_SERVERS_H
#define DECREE_HOOKS_HAPROXY_SERVERS_H

#include "haproxy_diff.h"

/* memo: the result of the last call, or "". Returns the next memo, the caller's. */
char *haproxy_servers_update(int fd, const struct haproxy_diff *d, const char *memo);

#endif
