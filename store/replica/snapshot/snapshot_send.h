/* Sends snapshots to members which are too far behind for the log. The link reports its state by
 * replica_stream_ready, replica_stream_reply and replica_stream_down (replica.h). */
#ifndef DECREE_STORE_REPLICA_SNAPSHOT_SEND_H
#define DECREE_STORE_REPLICA_SNAPSHOT_SEND_H

#include "replica_impl.h"

enum {
    /* Entries applied while a stream is open stay in memory, as log and as history. Beyond this the
     * stream is given up; the next snapshot holds all of them. */
    SNAP_PIN_BYTES_MAX = 256 << 20,
};

/* Begins to send a snapshot to a member, if no snapshot is on its way there. Raft gets the outcome.
 */
void snapshot_send_start(struct store *s, uint64_t to);
/* The log must keep all entries behind this index, for the open streams. */
uint64_t snapshot_send_floor(const struct store *s);

#endif
