/* What the removal of a member means for the cluster, and for the member's host. All messages go to
 * standard error, since the output of `member remove` is etcdctl's. */
#ifndef DECREE_CLI_MEMBER_REMOVAL_H
#define DECREE_CLI_MEMBER_REMOVAL_H

#include "commands.h"

/* Says what the next CA will end. Returns false, in silence, if the cluster has no CA of its own.
 */
bool member_removal_announce(struct cli *cli, const json_t *member);
/* The lease with which the agent of this host holds its name; or 0. */
int64_t member_removal_find_lease(struct cli *cli, const char *host);
/* Removes the member, and revokes the lease unless it is 0. ret may be NULL. Outcomes as rpc_call.
 */
int member_removal_send(
    struct cli *cli, const json_t *member, int64_t lease, json_t **ret, struct err *reterr);
/* All of the above for a member without a successor. Also prints the command with which its host
 * goes on as an agent. */
int member_removal_run(struct cli *cli, const json_t *member, json_t **ret, struct err *reterr);

#endif
