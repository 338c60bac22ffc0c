/* The process that keeps an ssh running for a command's tunnel. */
#ifndef DECREE_CLI_TUNNEL_KEEPER_H
#define DECREE_CLI_TUNNEL_KEEPER_H

#include "str_list.h"

/* The files in the tunnel's directory. */
#define TUNNEL_SOCKET "s"
#define TUNNEL_HOST "host"     /* the last connected host */
#define TUNNEL_ERRORS "errors" /* of the last ssh */

#define TUNNEL_READY "ready"
#define TUNNEL_END_SIGNAL SIGUSR2

/* Runs in a child of the command, until TUNNEL_END_SIGNAL or the command's end, and then removes
 * the directory. Writes TUNNEL_READY to report_fd, or else a line for each host, and closes it. */
_noreturn_ void tunnel_keeper_main(
    pid_t command, const struct str_list *hosts, const char *directory, int report_fd);

#endif
