/* Sends and receives raft's messages. */
#ifndef DECREE_STORE_REPLICA_RAFT_FRAMES_H
#define DECREE_STORE_REPLICA_RAFT_FRAMES_H

#include "replica_impl.h"

/* Sends all messages of an update. */
void raft_frames_send(struct store *s, const struct raft_update *u);
/* Steps raft with a message from another member. Untrusted bytes: drops unreadable entries and
 * repeated writes. */
void raft_frames_take(struct store *s, uint64_t from, struct bytes body, struct buf *whole);

#endif
