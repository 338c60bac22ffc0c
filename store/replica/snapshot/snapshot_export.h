/* Backups for clients; store.h has their other functions. */
#ifndef DECREE_STORE_REPLICA_SNAPSHOT_EXPORT_H
#define DECREE_STORE_REPLICA_SNAPSHOT_EXPORT_H

#include "replica_impl.h"

/* True if the next entry, which changes users or roles, must wait: a backup is still writing them.
 * Then no backup opens until the entries that are committed now have been applied. */
bool snapshot_export_holds_back(struct store *s);

#endif
