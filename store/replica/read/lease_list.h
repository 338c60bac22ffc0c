/* Answers STORE_LEASE_LIST, in slices. */
#ifndef DECREE_STORE_REPLICA_LEASE_LIST_H
#define DECREE_STORE_REPLICA_LEASE_LIST_H

#include "replica_impl.h"

/* Queues c. The answer has the leases of the moment at which c leaves the queue. */
void lease_list_add(struct store *s, struct store_call *c);

#endif
