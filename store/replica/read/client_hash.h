/* Hash and HashKV, with which operators compare members. */
#ifndef DECREE_STORE_REPLICA_CLIENT_HASH_H
#define DECREE_STORE_REPLICA_CLIENT_HASH_H

#include "replica_impl.h"

/* Answers a STORE_HASH or STORE_HASH_KV call from this member's own state, over the next turns. */
void client_hash_serve(struct store *s, struct store_call *c);

#endif
