/* `decree get KEY --host HOST`. */
#ifndef DECREE_CLI_HOST_LAYERS_H
#define DECREE_CLI_HOST_LAYERS_H

#include "commands.h"

/* With --host, it changes the key of a range to the first of the host's layers that has the key.
 * Outcomes as rpc_call. */
int host_layers_choose(struct rpc *rpc, const struct args *args, json_t *range, struct err *reterr);

#endif
