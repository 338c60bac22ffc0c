/* Tells a write that has reached the hosts, and has changed nothing there. */
#ifndef DECREE_CLI_IDLE_WRITE_H
#define DECREE_CLI_IDLE_WRITE_H

#include "arrivals.h"
#include "rpc.h"

/* After the wait. True if no host with the change has written a file or run a reload for it. False
 * also if that is unknown. */
bool write_is_idle(const struct arrivals *all, struct rpc *rpc);

#endif
