/* Delivers events to watchers: implements store_watch_* of store.h. */
#ifndef DECREE_STORE_REPLICA_WATCHES_H
#define DECREE_STORE_REPLICA_WATCHES_H

#include "replica_impl.h"

/* The keyspace has changed: delivers the events at the end of this turn. */
void watches_deliver(struct store *s);

/* A snapshot has replaced this keyspace, or was refused. Moves its watchers to the current
 * keyspace, and then frees it, in slices. It must have no readers. NULL: nothing happens. */
void watches_leave_keyspace(struct store *s, struct mvcc *m_consume);

#endif
