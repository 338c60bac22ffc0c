/* Answers reads from the applied state of this member. */
#ifndef DECREE_STORE_REPLICA_READS_H
#define DECREE_STORE_REPLICA_READS_H

#include "replica_impl.h"

/* Answers c from the present state: at once, or when a turn has time for it. */
void reads_serve(struct store *s, struct store_call *c);
/* Answers the calls of finished read rounds (read_rounds_take), up to a slice in each turn. */
void reads_release(struct store *s);

#endif
