/* Changes of the members: addition, removal, new URLs, promotion of a learner. */
#ifndef DECREE_STORE_REPLICA_MEMBERSHIP_H
#define DECREE_STORE_REPLICA_MEMBERSHIP_H

#include "replica_impl.h"

/* Takes a change in, or returns DECREE_EBAD_PEER_URLS. The leader checks the rest. */
int membership_admit(struct store *s, struct store_call *c);
/* Begins the next change; on a follower, sends all waiting changes to the leader. */
void membership_step(struct store *s);
/* No change waits here, and this leader has no unapplied change in its log. */
bool membership_is_idle(const struct store *s);

/* Answers the call of this configuration entry, which has just been applied. */
void membership_applied(struct store *s, struct raft_entry_id id);
/* An entry of `term` is applied. Answers a change from an earlier leadership as unknown. */
void membership_new_term(struct store *s, uint64_t term);

#endif
