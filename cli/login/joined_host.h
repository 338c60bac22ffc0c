/* On a host that runs only the agent, root's commands use the agent's certificate. The store then
 * knows the command as this host, with the permissions of the host and of its groups. */
#ifndef DECREE_CLI_JOINED_HOST_H
#define DECREE_CLI_JOINED_HOST_H

#include "command_line.h"
#include "rpc.h"

/* Returns the name in the agent's certificate, which the caller frees. Returns nullptr if the
 * command uses any other login. */
char *joined_host_name(const struct cli *cli);
/* Reads the groups of this host into an array, which the caller owns. Returns nullptr if the
 * command uses any other login, or if the host has never had a group. */
json_t *joined_host_groups(const struct cli *cli);

#endif
