/* Finds services that report "ok", but lack a change of the store: their agent is busy or frozen.
 */
#ifndef DECREE_CLI_LAG_H
#define DECREE_CLI_LAG_H

#include "fleet.h"
#include "rpc.h"

/* Sets `is_behind` of each such service of these hosts, as far as the user may read its keys.
 * Outcomes as rpc_call. */
int lag_mark(struct rpc *rpc, const struct fleet *f, struct err *reterr);

#endif
