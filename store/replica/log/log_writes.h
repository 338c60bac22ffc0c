/* Hands raft's batches to the log, and watches if the log has room. */
#ifndef DECREE_STORE_REPLICA_LOG_WRITES_H
#define DECREE_STORE_REPLICA_LOG_WRITES_H

#include "replica_impl.h"

/* Starts the write of a batch. Raft gets RAFT_EV_PERSISTED when the batch is durable. */
void log_writes_add(struct store *s, const struct raft_persist *batch);
/* Has the log room for a batch of this size? Ask before you propose entries or take them from a
 * leader. Logs each change of the answer. */
bool log_writes_have_room(struct store *s, size_t n_entries, size_t bytes);
/* The log has no room: this member refuses writes for now. */
bool log_writes_are_refused(const struct store *s);
/* This leader has no room and is about to hand over leadership. Keep waiting writes instead of
 * refusing them: the next leader may have room. */
bool log_writes_hand_over(const struct store *s);
/* Drops all entries in waiting batches: a received snapshot replaces the log. */
void log_writes_forget_entries(struct store *s);

#endif
