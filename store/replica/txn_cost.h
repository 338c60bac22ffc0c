/* Limits how much txns may look at: a txn sees a single state, so all other work waits for it. */
#ifndef DECREE_STORE_REPLICA_TXN_COST_H
#define DECREE_STORE_REPLICA_TXN_COST_H

#include "replica_impl.h"

/* Does the txn look at so many keys that other reads should go first? */
bool txn_cost_is_high(const struct store_call *c);
/* DECREE_ETOO_MANY_OPS if the txn looks at too many keys. Takes the cost of a txn with writes off
 * this member's allowance; DECREE_ETOO_MANY_REQUESTS if it is used up. */
int txn_cost_admit(struct store *s, struct store_call *c, bool writes);

#endif
