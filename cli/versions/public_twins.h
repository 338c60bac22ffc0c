/* Writes the public records of the site (fleet/public_record.h). */
#ifndef DECREE_CLI_PUBLIC_TWINS_H
#define DECREE_CLI_PUBLIC_TWINS_H

#include "rpc.h"

/* Appends the twin of each put and deletion to this list of a txn's operations, and returns it. */
json_t *public_twins_add(json_t *operations);
/* Writes the twins that are missing, since a command of an earlier release has made their
 * originals. Needs root or a deployer. Outcomes as rpc_call. */
int public_twins_complete(struct rpc *rpc, struct err *reterr);

#endif
