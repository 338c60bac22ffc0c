/* A queue of calls in which the owners take turns: a client with many calls delays another client
 * by one call only. */
#ifndef DECREE_STORE_REPLICA_CALL_QUEUE_H
#define DECREE_STORE_REPLICA_CALL_QUEUE_H

#include "calls.h"

struct call_queue {
    struct list lanes;    /* owns a lane for each owner; the first has its turn */
    struct hmap by_owner; /* the same lanes */
};

void call_queue_init(struct call_queue *q);
/* No call may be left. */
void call_queue_deinit(struct call_queue *q);
/* A call leaves the queue when it is moved, answered or cancelled. */
void call_queue_add(struct store *s, struct call_queue *q, struct store_call *c);
bool call_queue_is_empty(struct call_queue *q);
/* Returns the oldest call of the next owner, and ends this owner's turn. q must not be empty. */
struct store_call *call_queue_next(struct call_queue *q);

#endif
