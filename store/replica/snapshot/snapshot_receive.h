/* Receives a snapshot from the leader when this member is too far behind for the log. The link
 * reports frames by replica_stream_frame and replica_stream_cut (replica.h). */
#ifndef DECREE_STORE_REPLICA_SNAPSHOT_RECEIVE_H
#define DECREE_STORE_REPLICA_SNAPSHOT_RECEIVE_H

#include "replica_impl.h"

/* No snapshot is coming in. */
bool snapshot_receive_is_idle(const struct store *s);
/* Goes on with a snapshot that waited for the log's snapshot writer. */
void snapshot_receive_retry(struct store *s);

#endif
