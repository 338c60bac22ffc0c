/* Reads and writes the statements in a store. Outcomes as rpc_call. */
#ifndef DECREE_CLI_SIGNED_STORE_CALLS_H
#define DECREE_CLI_SIGNED_STORE_CALLS_H

#include "signed_store.h"
#include "versions.h"

/* Adds the keys of a group; NULL: of all groups. */
int signed_store_read(
    struct signed_store *s, struct rpc *rpc, const char *group, struct err *reterr);
/* Gives each group the entries of the history that it lacks. */
int signed_store_copy_history(const struct signed_store *s, struct rpc *rpc, struct err *reterr);

#endif
