/* A host that runs only the agent may read no other host and no version. Its `decree status` would
 * show only the members, and look healthy while the host's own services fail. So the output begins
 * with this host:
 *
 *     This host, web4, is refused. Services: 1 of 2 ok.
 *     app: check-failed: exited with status 1 */
#ifndef DECREE_CLI_STATUS_OWN_HOST_H
#define DECREE_CLI_STATUS_OWN_HOST_H

#include "command_line.h"
#include "rpc.h"

/* Does nothing unless the command uses the certificate of this host's agent. With -o json, each of
 * the members' rows gets the field "this_host" instead. */
void status_own_host_show(struct cli *cli, bool is_store_up, json_t *rows);

#endif
