/* Finds services that report "ok", but lack a change of the store: their agent is busy or frozen.
 */
#ifndef DECREE_CLI_LAG_H
#define DECREE_CLI_LAG_H

#include "rpc.h"

/* Adds the boolean "behind" to each such service of these hosts (fleet.h). Outcomes as rpc_call. */
int lag_mark(struct rpc *rpc, const json_t *hosts, struct err *reterr);

#endif
