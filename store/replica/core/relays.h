/* A relay is a learner that is never promoted, and serves all clients. It has the state of a
 * member, except for the key of the cluster's CA (trust.h). */
#ifndef DECREE_STORE_REPLICA_RELAYS_H
#define DECREE_STORE_REPLICA_RELAYS_H

#include "replica_impl.h"

/* Both go by the applied list of members. */
size_t relays_count(const struct store *s);
bool relays_include(const struct store *s, uint64_t id);

/* Must entries and snapshots for this member lack the CA's key? True for an unknown member. */
bool relays_withhold_key(const struct store *s, uint64_t to);
/* Returns the entry's payload as a relay gets it: a new reference, of the same length. */
struct buf *relays_payload(const struct raft_entry *e);

#endif
