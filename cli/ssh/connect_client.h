/* The command's end of `decree connect`: a SOCKS proxy, like `ssh -D`. */
#ifndef DECREE_CLI_CONNECT_CLIENT_H
#define DECREE_CLI_CONNECT_CLIENT_H

#include "route.h"

/* Serves the listening socket through a route of the kind ROUTE_CONNECTS, until the link ends.
 * Returns -ETIMEDOUT if it has become silent, and else -EPIPE or -EPROTO. */
int connect_client_run(const struct route *route, struct keeper *k, int listener_fd);

#endif
