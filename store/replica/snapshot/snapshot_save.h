/* Writes a snapshot to this member's own disk now and then, and cuts the log behind it. */
#ifndef DECREE_STORE_REPLICA_SNAPSHOT_SAVE_H
#define DECREE_STORE_REPLICA_SNAPSHOT_SAVE_H

#include "replica_impl.h"

enum { SNAP_RETRY_MS = 30000 /* after a failed snapshot: the disk is probably full */ };

/* Stops writing a snapshot, in favour of a newer one from the leader. A snapshot in its last step
 * (sync and check) goes on, and keeps the log's writer until its end. */
void snapshot_save_abort(struct store *s);

#endif
