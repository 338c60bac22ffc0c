/* --force-new-cluster: a member goes on alone after the cluster has lost its majority for good. */
#ifndef DECREE_STORE_REPLICA_FORCE_NEW_CLUSTER_H
#define DECREE_STORE_REPLICA_FORCE_NEW_CLUSTER_H

#include "replica_impl.h"

/* Refuses a member whose disk has lost data (DECREE_ECORRUPT): alone, nobody could repair it. To be
 * called before anything on the disk is changed. */
int force_new_cluster_check(
    const struct store *s, const struct wal_recovery *rec, struct err *reterr);
enum { FORCE_NEW_CLUSTER_ENTRIES = 2 };
/* Puts a raise of the revision, and a configuration with this member alone, behind the log. Returns
 * 1 with both entries in ret, on their way to the disk, and the new term and vote in *rec; 0 if this
 * member is alone already.
 * DECREE_EINVALID_CONFIG for a learner and for a removed member. */
int force_new_cluster_begin(
    struct store *s, struct wal_recovery *rec, struct raft_entry *ret, struct err *reterr);

#endif
