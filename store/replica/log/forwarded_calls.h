/* One way to ask the leader: a follower sends a call to the leader and passes the answer on.
 *
 * Two kinds of calls go this way: questions about leases, which run on the leader's clock, and
 * changes of the members. Writes go by raft's own message, since it carries a batch of them
 * (proposals.h); if the leader refuses a write, its answer comes back here. */
#ifndef DECREE_STORE_REPLICA_FORWARDED_CALLS_H
#define DECREE_STORE_REPLICA_FORWARDED_CALLS_H

#include "replica_impl.h"

/* Sends c to the leader, as soon as there is one. If this member becomes the leader first, c is
 * admitted anew. A question about a lease is repeated until an answer comes. A change of the
 * members is sent once: if the leadership changes before the answer, the outcome is unknown
 * (DECREE_ELEADER_CHANGED). */
void forwarded_calls_add(struct store *s, struct store_call *c);
/* Does a change of the members wait here for a leader? */
bool forwarded_calls_have_change(const struct store *s);

/* On the leader: tells a follower why the writes in its message were not taken. DECREE_ENOT_LEADER
 * leaves their outcome open. */
void forwarded_calls_refuse_writes(
    struct store *s, uint64_t to, const struct raft_msg *m, int status);

/* Untrusted bytes. */
void forwarded_calls_on_call(struct store *s, uint64_t from, struct bytes body);
void forwarded_calls_on_answer(struct store *s, uint64_t from, struct bytes body);

#endif
