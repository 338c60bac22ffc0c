/* The entry that makes a cluster: with all founders, or with this member alone
 * (force_new_cluster.h). */
#ifndef DECREE_STORE_REPLICA_FOUNDING_H
#define DECREE_STORE_REPLICA_FOUNDING_H

#include "replica_impl.h"

/* Writes the first entry of a new cluster and returns it in *ret, for raft. The replica stays
 * FOUNDING until the entry is durable. -ENOSPC. */
int founding_begin(
    struct store *s, const struct replica_options *o, struct raft_entry *ret, struct err *reterr);
enum { FOUNDING_ENTRIES_MAX = 2 };
/* Makes entries durable, with their term and this vote, before the replica runs. Takes over the
 * references on the payloads, which stay valid until the replica runs or is closed. -ENOSPC. */
int founding_write(struct store *s, const struct raft_entry *entries_consume, size_t n, uint64_t vote, struct err *reterr);
/* Elects this member at once if it is the only voter: there is no other leader to wait for. */
void founding_campaign_if_alone(struct store *s);

#endif
