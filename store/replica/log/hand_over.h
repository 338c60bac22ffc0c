/* Hands leadership to another member. replica_hand_over (replica.h) picks the member by itself. */
#ifndef DECREE_STORE_REPLICA_HAND_OVER_H
#define DECREE_STORE_REPLICA_HAND_OVER_H

#include "replica_impl.h"

/* Begins a STORE_MOVE_LEADER call; the end of the transfer answers it. Returns 0,
 * DECREE_ENOT_LEADER, or DECREE_EBAD_TRANSFEREE for a member without a vote. */
int hand_over_admit(struct store *s, struct store_call *c);

#endif
