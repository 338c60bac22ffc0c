/* Logs every change of role and leader, and the missing members while there is no leader. Measures
 * late heartbeats, and the silence between messages of the leader. */
#ifndef DECREE_STORE_REPLICA_LEADERSHIP_H
#define DECREE_STORE_REPLICA_LEADERSHIP_H

#include "replica_impl.h"

/* When this member learned of the present leader; 0: there has been no leader since the start. */
uint64_t leadership_since_ms(const struct store *s);
/* Counts the time without a leader from now on: the recovery from disk may have taken long. */
void leadership_started(struct store *s);

/* To be called when raft's messages leave. */
void leadership_sent(struct store *s, const struct raft_update *u);
/* To be called for each message of raft from another member. */
void leadership_heard(struct store *s, const struct raft_msg *m);

#endif
