/* The process that keeps a command's tunnel open. */
#ifndef DECREE_CLI_TUNNEL_KEEPER_H
#define DECREE_CLI_TUNNEL_KEEPER_H

#include "keeper.h"
#include "str_list.h"

/* The files in the tunnel's directory. */
#define TUNNEL_SOCKET "s"  /* exists while a host is connected */
#define TUNNEL_HOST "host" /* the last connected host */

#define TUNNEL_READY "ready"

/* Writes TUNNEL_READY to report_fd, or else a line for each host, and closes it. */
_noreturn_ void tunnel_keeper_main(struct keeper *k, const struct str_list *hosts, int report_fd);

#endif
