/* The store process: a member's node and its API server on one loop. */
#ifndef DECREE_DAEMON_STORE_MAIN_H
#define DECREE_DAEMON_STORE_MAIN_H

#include "options.h"

/* Runs until SIGTERM or SIGINT, and returns the exit code: 0 after a signal; 2 if a person must
 * repair something before the next start, such as a port in use or a data directory of another
 * cluster; 1 for other failures. The reason is in the log. checked_fd is -1, or an eventfd that
 * becomes readable when the start has passed its checks. */
int store_main(const struct options *o, int checked_fd);

#endif
