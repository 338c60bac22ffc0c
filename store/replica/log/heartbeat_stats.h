/* Figures of heartbeats: late ones of this leader, and the silence between the leader's messages.
 */
#ifndef DECREE_STORE_REPLICA_HEARTBEAT_STATS_H
#define DECREE_STORE_REPLICA_HEARTBEAT_STATS_H

#include "replica_impl.h"

/* To be called when raft's messages leave. */
void heartbeat_stats_sent(struct store *s, const struct raft_update *u);
/* To be called for each message of raft from another member. */
void heartbeat_stats_heard(struct store *s, const struct raft_msg *m);

#endif
