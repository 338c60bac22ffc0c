/* The role SITE_READ_ROLE sees what is live, who has applied it and why, and how the hosts are. It
 * sees no file and no secret, and writes nothing, so it cannot make a host run a command. It is a
 * fixed list of readable keys, and therefore works on etcd too. */
#ifndef DECREE_CLI_READ_ROLE_H
#define DECREE_CLI_READ_ROLE_H

#include "rpc.h"

/* Makes or completes the role, and the public records of earlier applies. Needs root. Outcomes as
 * rpc_call. */
int read_role_ensure(struct rpc *rpc, struct err *reterr);
/* After a denial: tells a user with this role which role is needed instead. */
void read_role_explain_denial(struct rpc *rpc);

#endif
