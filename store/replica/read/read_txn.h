/* Answers txns without writes. */
#ifndef DECREE_STORE_REPLICA_READ_TXN_H
#define DECREE_STORE_REPLICA_READ_TXN_H

#include "replica_impl.h"

/* Answers a txn without writes, now or over the next turns. Closes the keyspace until the end
 * (s->closed), since a txn sees a single state. The keyspace must not be closed already. */
void read_txn_serve(struct store *s, struct store_call *c);

#endif
