/* A group is a named set of hosts that get the same services (docs/guides/hosts.md). In the store
 * it is a role, whose permissions let its hosts read these services and their values. A group
 * exists while its role exists; site_keys.h has the keys, and grant.h changes roles. Functions that
 * call the store have the outcomes of rpc_call. */
#ifndef DECREE_CLI_GROUPS_H
#define DECREE_CLI_GROUPS_H

#include "group_overlap.h"
#include "rpc.h"
#include "tree.h"

/* Returns 0, or -EINVAL with the rule for names. */
int groups_check_name(const char *group, struct err *reterr);
/* Fails unless the store has authentication. On etcd, it also needs root and `decree site enable`.
 * Afterwards, rpc_is_etcd is right. */
int groups_check_store(struct rpc *rpc, struct err *reterr);

/* Makes the group's role and SITE_DEPLOY_ROLE, and adds the rights that they lack. Writes nothing
 * if both are complete, and then also succeeds for a deployer; else it needs root. Fails on a store
 * without authentication. The first call in a cluster clears SITE_KEYS, except SECRET_MARKS.
 * On etcd, it only makes the group's role. */
int groups_ensure(struct rpc *rpc, const char *group, struct err *reterr);

/* The same without a group, so that a deployer can get a login before the first host joins. Does
 * nothing on etcd, and on a store without authentication. */
int groups_ensure_deploy_role(struct rpc *rpc, struct err *reterr);

/* The operations of a txn that delete SITE_KEYS, the caller's. The marks of secrets stay, since
 * they can only hide values. */
json_t *groups_site_deletions(void);

/* Reads the names of all groups into a sorted array, the caller's. Only root sees groups without
 * hosts and services. */
int groups_read_names(struct rpc *rpc, json_t **ret, struct err *reterr);
/* Reads {HOST: the value of its key, with its "revision"}, the caller's. */
int groups_read_memberships(struct rpc *rpc, json_t **ret, struct err *reterr);
/* Reads {HOST: [GROUP, …]}, the caller's. A host that has left all groups has an empty list. */
int groups_read_hosts(struct rpc *rpc, json_t **ret, struct err *reterr);
/* Reads {GROUP: the value of its SITE_CURRENT}, the caller's. Groups without this key are absent.
 */
int groups_read_current(struct rpc *rpc, json_t **ret, struct err *reterr);

/* The index of a name in an array of names, or -1. */
int groups_index(const json_t *names, const char *name);
/* The group of a role, or of a token's prefix; "" if it has none. */
const char *groups_of_role(const json_t *role);

#endif
