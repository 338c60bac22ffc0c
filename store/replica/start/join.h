/* Joins an existing cluster. */
#ifndef DECREE_STORE_REPLICA_JOIN_H
#define DECREE_STORE_REPLICA_JOIN_H

#include "replica_impl.h"

/* For a new data directory: asks the cluster for the id of this member. Blocks. */
int join_find_identity(
    struct store *s, const struct replica_options *o, struct wal_identity *ret, struct err *reterr);
/* Starts a joined member with an empty log; everything comes from the leader. */
int join_begin(struct store *s, const struct replica_options *o, struct err *reterr);

#endif
