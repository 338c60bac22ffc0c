/* Reads large ranges in slices, all at the revision of the first slice. */
#ifndef DECREE_STORE_REPLICA_LARGE_READ_H
#define DECREE_STORE_REPLICA_LARGE_READ_H

#include "replica_impl.h"

/* Answers a range for an owner with a callback for parts: now if it fits into one slice, else over
 * the next turns. Takes the keys off s->read_keys_left. The keyspace must not be closed,
 * and the rights must have been checked in this state. Also answers a time to live with keys, once
 * c->ttl_ is known. */
void large_read_serve(struct store *s, struct store_call *c);

#endif
