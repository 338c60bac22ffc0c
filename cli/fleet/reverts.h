/* The commands that take a change of a service back. */
#ifndef DECREE_CLI_REVERTS_H
#define DECREE_CLI_REVERTS_H

#include <jansson.h>

#include "command_line.h"

/* `rollout` has "keys", and may have "live" and "own", as a host reports them. */
void reverts_print(struct cli *cli, const json_t *rollout, int64_t revision);

#endif
