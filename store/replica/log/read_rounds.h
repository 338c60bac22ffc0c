/* Read indexes: the proof for a linearizable read. When this member has applied everything up to
 * the index, it has all writes which were acknowledged before the read.
 *
 * All reads of a turn share one round of messages and one index. */
#ifndef DECREE_STORE_REPLICA_READ_ROUNDS_H
#define DECREE_STORE_REPLICA_READ_ROUNDS_H

#include "replica_impl.h"

/* Takes c into the next round. */
void read_rounds_want(struct store *s, struct store_call *c);
/* Asks for a round to prove this leadership, even if no call waits; false takes the wish back. */
void read_rounds_want_proof(struct store *s, bool wanted);
/* Begins a round if anything waits for it. After a failure it waits for a tick or for
 * read_rounds_retry. */
void read_rounds_begin(struct store *s);
/* Raft's result of a round. */
void read_rounds_result(struct store *s, const struct raft_read_result *r);
/* Allows the next attempt at once: the reason of the last failure may be gone. */
void read_rounds_retry(struct store *s);

/* Appends calls of one finished round to *ret, and takes their number off *left: this member has
 * applied everything up to the round's index. With the last calls of a round, *ret_proven is the
 * term of the leadership it proves; otherwise, and without read_rounds_want_proof, it is 0. Returns
 * false if there is no such round. */
bool read_rounds_take(struct store *s, size_t *left, struct list *ret, uint64_t *ret_proven);

#endif
