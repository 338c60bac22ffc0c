/* Keyspaces that are not needed any more: a snapshot has replaced them, or they are the loaded part
 * of a snapshot that was refused. Their watchers move to the current keyspace, and then they are
 * freed. Both happen in slices. */
#ifndef DECREE_STORE_REPLICA_OLD_KEYSPACES_H
#define DECREE_STORE_REPLICA_OLD_KEYSPACES_H

#include "replica_impl.h"

extern const struct replica_part old_keyspaces_part;

/* The keyspace must have no readers. NULL: nothing happens. */
void old_keyspaces_add(struct store *s, struct mvcc *m_consume);

#endif
