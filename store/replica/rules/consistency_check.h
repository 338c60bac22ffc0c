/* Members compare the hash of their whole state once a minute. The leader asks, compares the
 * answers, and names a member with a different hash by the alarm CORRUPT. */
#ifndef DECREE_STORE_REPLICA_CONSISTENCY_CHECK_H
#define DECREE_STORE_REPLICA_CONSISTENCY_CHECK_H

#include "replica_impl.h"

enum { CONSISTENCY_CHECK_MS = 60000 /* minimum between two comparisons */ };

/* To be called after each applied entry: begins to hash when the state has reached the wanted
 * index. */
void consistency_check_applied(struct store *s);
/* Take the leader's question, and a member's answer. The bytes are untrusted. */
void consistency_check_on_ask(struct store *s, uint64_t from, struct bytes body);
void consistency_check_on_answer(struct store *s, uint64_t from, struct bytes body);

#endif
