/* Which data directory each member has, as published in entries of the log which are not applied
 * yet. */
#ifndef DECREE_STORE_REPLICA_INCARNATIONS_H
#define DECREE_STORE_REPLICA_INCARNATIONS_H

#include "replica_impl.h"

/* Collects all publications in the recovered log. */
void incarnations_learn(struct store *s, const struct raft_entry *entries, size_t n);
/* Fills in the incarnation of every member in `links` without an incarnation. */
void incarnations_fill(struct store *s, struct members *links);

#endif
