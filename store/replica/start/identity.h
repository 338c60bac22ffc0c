/* The identity in a data directory: to which member of which cluster does it belong? */
#ifndef DECREE_STORE_REPLICA_IDENTITY_H
#define DECREE_STORE_REPLICA_IDENTITY_H

#include "replica_impl.h"

/* Gives a new directory its identity, durably: the id of a founder, or for a joining member the id
 * from the cluster. */
int identity_stamp(
    struct store *s, const struct replica_options *o, struct wal_recovery *rec, struct err *reterr);
/* Checks that the options describe a cluster with this member. DECREE_EINVALID_CONFIG. */
int identity_check_founding(const struct replica_options *o, struct err *reterr);
/* Refuses --force-new-cluster for a directory without entries. DECREE_EINVALID_CONFIG. */
int identity_check_force(const struct replica_options *o, struct err *reterr);
/* Checks that name and token in the options are those of the directory's member.
 * DECREE_EINVALID_CONFIG. */
int identity_check_owner(
    const struct store *s, const struct replica_options *o, struct err *reterr);
/* For a directory with an identity and without entries: does its member join a cluster, or found a
 * new one? */
bool identity_is_joining(const struct store *s, const struct replica_options *o);

#endif
