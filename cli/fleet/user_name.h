/* Tells as which user the store knows a command. Each name is escaped, and the caller's. It is
 * empty if the store does not tell. */
#ifndef DECREE_CLI_USER_NAME_H
#define DECREE_CLI_USER_NAME_H

#include "rpc.h"

/* The user of this command. Members tell only root and deployers. */
char *user_name_own(struct rpc *rpc);
/* The same from a reply of "/site/roles", which may be NULL. */
char *user_name_in_roles(const json_t *reply);
/* The last writer of a key, by the journal. */
char *user_name_of_key(struct rpc *rpc, const char *key);

#endif
