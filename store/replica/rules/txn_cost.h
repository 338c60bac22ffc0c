/* Limits how much txns may look at: a txn sees a single state, so all other work waits for it. */
#ifndef DECREE_STORE_REPLICA_TXN_COST_H
#define DECREE_STORE_REPLICA_TXN_COST_H

#include "replica_impl.h"

/* Does the txn look at so many keys that other reads should go first? */
bool txn_cost_is_high(const struct store_call *c);
/* DECREE_ETOO_MANY_OPS if the txn looks at too many keys. Takes the cost of a txn with writes off
 * this member's allowance; DECREE_ETOO_MANY_REQUESTS if it is used up. */
int txn_cost_admit(struct store *s, struct store_call *c, bool writes);

/* A txn begins to run; no other txn is at work. `admitted`: its call's visits_. */
void txn_cost_begin(struct store *s, uint64_t admitted, bool writes);
/* mvcc_answer.may_read, with the store as data. */
bool txn_cost_may_read(void *data, uint64_t visits);
/* 0 unless the reads of the last txn were stopped. DECREE_ETOO_MANY_OPS: they cost more than any
 * txn may. DECREE_ETOO_MANY_REQUESTS: more than was expected, and so did other txns just before. */
int txn_cost_status(const struct store *s);

#endif
