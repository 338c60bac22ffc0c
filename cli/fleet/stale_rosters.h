/* A template with groupHosts lists the hosts that a group had at the last apply. So a host that
 * joins later is healthy, but no balancer knows it. `decree status` says that an apply is due. */
#ifndef DECREE_CLI_STALE_ROSTERS_H
#define DECREE_CLI_STALE_ROSTERS_H

#include "rpc.h"

/* members is {GROUP: [HOST, …]}. Prints nothing for a user who may not read the groups' values. */
void stale_rosters_print(struct rpc *rpc, json_t *members);

#endif
