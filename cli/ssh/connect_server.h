/* The work of `decree connect`. */
#ifndef DECREE_CLI_CONNECT_SERVER_H
#define DECREE_CLI_CONNECT_SERVER_H

#include "connect_wire.h"

/* Serves the link on standard input and output. Returns 0 at its end, -EPROTO, or -errno. Threads
 * may still run, so the process must then exit. */
int connect_server_run(const struct connect_hello *hello);

#endif
