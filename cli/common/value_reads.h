/* Reads many single keys, such as the values of a site. */
#ifndef DECREE_CLI_VALUE_READS_H
#define DECREE_CLI_VALUE_READS_H

#include "rpc.h"
#include "tree.h"

/* Reads the keys of the entries, as far as they exist. No value is older than ret->revision.
 * Outcomes as rpc_call. */
int values_read(struct rpc *rpc, const struct tree *keys, struct tree *ret, struct err *reterr);
/* Sends the first request of values_read, as rpc_call_ahead. */
void values_read_ahead(struct rpc *rpc, const struct tree *keys);

/* ---- its parts. Requests are the caller's, and the trees are left unsorted ---- */

/* The range of a single key. */
json_t *values_range(const struct tree_entry *e);
/* A txn for the entries from *at on, as many as fit. Moves *at behind them. */
json_t *values_next_request(
    const struct tree *keys, size_t *at, json_t *(*range_of)(const struct tree_entry *e));
void values_take_reply(struct tree *t, const json_t *reply);
/* pairs: the "kvs" of any range. */
void values_take_pairs(struct tree *t, const json_t *pairs);

#endif
