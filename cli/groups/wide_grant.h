/* Warnings about a right that covers the values of all hosts or of all groups, and so their
 * secrets. They go to standard error. The grant itself is made. */
#ifndef DECREE_CLI_WIDE_GRANT_H
#define DECREE_CLI_WIDE_GRANT_H

#include "rpc.h"

/* For a prefix that hosts get. remedy: how to take it back. */
void wide_grant_check_prefix(const char *prefix, const char *remedy);
/* For a role that has got a permission. Roles of people and programs may be wide. */
void wide_grant_check_permission(const char *role, const json_t *permission);
/* For a user that has got a role. */
void wide_grant_check_membership(struct rpc *rpc, const char *user, const char *role);
/* For a user that has got a token of Consul. */
void wide_grant_check_token(struct rpc *rpc, const char *user);

#endif
