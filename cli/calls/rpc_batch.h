/* Sends many reads in a single round trip. */
#ifndef DECREE_CLI_RPC_BATCH_H
#define DECREE_CLI_RPC_BATCH_H

#include "rpc.h"

/* All owned, but for the path. */
struct rpc_item {
    const char *path;
    json_t *request;
    size_t n_keys;    /* that it reads; few large requests are under way at once */
    json_t *reply;    /* NULL after a failure */
    struct err error; /* its code is the outcome of rpc_call */
};

/* Begin with {0}. */
struct rpc_batch {
    struct rpc_item *items;
    size_t n;
    size_t n_done;
};

/* Returns the index of the item. */
size_t rpc_batch_add(struct rpc_batch *b, const char *path, json_t *request_consume);
/* Sends the items that are not done, and waits for all. Fails only after an interrupt, or if the
 * store is out of reach. */
int rpc_batch_run(struct rpc_batch *b, struct rpc *rpc, struct err *reterr);
void rpc_batch_deinit(struct rpc_batch *b);
#define _cleanup_rpc_batch_ _cleanup_(rpc_batch_deinit)

#endif
