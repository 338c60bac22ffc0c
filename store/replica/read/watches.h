/* Delivers events to watchers: implements store_watch_* of store.h. */
#ifndef DECREE_STORE_REPLICA_WATCHES_H
#define DECREE_STORE_REPLICA_WATCHES_H

#include "replica_impl.h"

/* The keyspace has changed: delivers the events at the end of this turn. */
void watches_deliver(struct store *s);

#endif
