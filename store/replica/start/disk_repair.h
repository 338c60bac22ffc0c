/* A disk has lost data: the start with the rest of it, and messages for the operator until the
 * other members have given the data back. */
#ifndef DECREE_STORE_REPLICA_DISK_REPAIR_H
#define DECREE_STORE_REPLICA_DISK_REPAIR_H

#include "replica_impl.h"

/* For a disk with nothing but the identity left: takes the members from the initial cluster in the
 * options. DECREE_ECORRUPT if the options list none. */
int disk_repair_members(struct store *s, const struct replica_options *o, struct err *reterr);
/* After damage: begins a new log with the saved entries; the other members give the rest. Without
 * damage it does nothing. DECREE_ECORRUPT if there is no other member; nothing is changed then. */
int disk_repair_log(struct store *s, const struct wal_recovery *saved, struct err *reterr);

#endif
