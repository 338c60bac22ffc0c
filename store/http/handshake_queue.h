/* The order in which TLS handshakes get their worker (handshake.h). Thousands of clients may come
 * at once, such as after a restart of all agents. The budget of connections limits the queue. */
#ifndef DECREE_STORE_HTTP_HANDSHAKE_QUEUE_H
#define DECREE_STORE_HTTP_HANDSHAKE_QUEUE_H

#include <stdint.h>

#include "list.h"

struct handshake_queue {
    struct list fresh, begun; /* wait for their first step, or for a later step */
    unsigned served, served_fresh;
    bool is_working;    /* the caller sets it when the worker gets a step */
    uint64_t worked_ns; /* since an address last went to the back */
};

void handshake_queue_init(struct handshake_queue *q);
/* Returns true if the connection may read now. Else queues its link, which may leave with list_del.
 */
bool handshake_queue_admit(struct handshake_queue *q, struct list *link, bool has_begun);
/* The worker has ended a step. After each HANDSHAKES_TURN_MS of steps, the waiting handshakes from
 * the address of this step go to the back. So a stranger with thousands of connections delays each
 * step of another client only by this time. */
void handshake_queue_end_step(struct handshake_queue *q, uint64_t step_ns,
    bool (*has_same_address)(struct list *link, const void *data), const void *data);
/* Takes the next connection. NULL: the queue is empty, or the worker is busy. */
struct list *handshake_queue_next(struct handshake_queue *q);

#endif
