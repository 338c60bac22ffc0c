/* The roles of the listed groups in a snapshot. */
#ifndef DECREE_CLI_SNAPSHOT_ROLES_H
#define DECREE_CLI_SNAPSHOT_ROLES_H

#include "rpc.h"
#include "snapshot.h"

#define SNAPSHOT_ROLES_PATH "/site/roles"

/* The caller's. */
json_t *snapshot_roles_request(struct texts groups);
/* reply NULL: the member has refused, and the snapshot has no roles. */
void snapshot_take_roles(struct snapshot *s, const json_t *reply);
/* Reads them anew, also from etcd. Outcomes as rpc_call. */
int snapshot_read_roles(struct snapshot *s, struct rpc *rpc, struct err *reterr);

#endif
