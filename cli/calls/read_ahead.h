/* A command names the ranges that its next steps will read, and a single txn fetches them
 * (rpc_read_ahead). The steps then read as usual, without a round trip. A range that is missing
 * from the list costs a round trip, and is still right. */
#ifndef DECREE_CLI_READ_AHEAD_H
#define DECREE_CLI_READ_AHEAD_H

#include "v3.h"

/* Begin with the first member. */
struct read_list {
    bool is_serializable; /* works without a majority, and serves only serializable reads */
    json_t *ranges;       /* owned, until rpc_read_ahead takes them */
};

/* A key; or with a slash at its end, the first page of a prefix. */
void read_list_add(struct read_list *l, const char *key);
/* The keys of a prefix, without their values. A limit of 0 reads all. */
void read_list_add_keys(struct read_list *l, const char *prefix, int limit);
void read_list_add_range(struct read_list *l, json_t *range_consume);

/* ---- for rpc.c ---- */

/* Takes ranges off the list, as a txn, the caller's. Returns NULL when the list is empty. */
json_t *read_list_next_txn(struct read_list *l);
/* Adds the ranges of such a txn to `known`, an object. reply NULL: the store has not answered. */
void read_ahead_keep(json_t *known, const json_t *txn, const json_t *reply);
/* The reply to a range, or to a txn of ranges, the caller's. NULL: the store must answer. */
json_t *read_ahead_answer(const json_t *known, const char *path, const json_t *request);
/* Whether this request may change a key. */
bool read_ahead_is_write(const char *path, const json_t *request);

#endif
