/* Shares the time of a loop iteration between connections. A connection that finds the time used up
 * waits in a queue for its turn. The budget of connections limits the queues.
 *
 * Steps get STEPS_TURN_US together: first requests, the close after a client has left, the freeing
 * of many streams, and costly reads that had to wait. Thousands of clients may come at once, such
 * as after a restart of all agents. Their TLS handshakes also wait for the worker (handshake.h).
 *
 * Reads of established connections get READS_TURN_US. */
#ifndef DECREE_STORE_API_CONN_TURNS_H
#define DECREE_STORE_API_CONN_TURNS_H

#include <stdint.h>

#include "list.h"

struct conn_queue {
    struct list fresh, begun; /* wait for their first read, or for a later step */
    unsigned served, served_fresh;
};

struct conn_turns {
    struct conn_queue steps, handshakes;
    bool is_shaking;    /* the caller sets it when the worker gets a step of a handshake */
    uint64_t shaken_ns; /* the worker's time since an address last went to the back */
    struct list cheap;  /* wait to read, and their last read was cheap */
    uint64_t steps_ns;  /* the caller adds the time of each step */
    uint64_t cheap_ns;  /* the same for connections from `cheap` */
    uint64_t reads_ns;  /* spent on reads of established connections in this iteration */
    uint64_t costly_ns; /* the part of it for costly reads */
};

void conn_turns_init(struct conn_turns *t);
/* Returns true if the connection may read now. Else puts its link into a queue, which the
 * connection may leave with list_del. */
bool conn_turns_admit(struct conn_turns *t, struct list *link, bool has_begun);
/* The same for a read in a TLS handshake. */
bool conn_turns_admit_handshake(struct conn_turns *t, struct list *link, bool has_begun);
/* The worker has ended a step. After each HANDSHAKES_TURN_MS of steps, the handshakes that wait and
 * have the same address as this step go behind all others. So a stranger with thousands of
 * connections delays each step of another client by one turn. */
void conn_turns_end_shaking(struct conn_turns *t, uint64_t step_ns,
    bool (*has_same_address)(struct list *link, const void *data), const void *data);
/* Takes the next connection from the queues. NULL: they are empty, or the time is used up. */
struct list *conn_turns_next(struct conn_turns *t);
/* As conn_turns_next, but from the queue `cheap`. */
struct list *conn_turns_next_cheap(struct conn_turns *t);
/* Begins the time of the next iteration. Returns true if connections wait for it. */
bool conn_turns_end_iteration(struct conn_turns *t);

/* Established connections join the queue while reads fill the iteration. Returns whether a
 * connection may read now; otherwise `link` waits for conn_turns_next or conn_turns_next_cheap. */
bool conn_turns_let_read(struct conn_turns *t, struct list *link, uint64_t last_read_ns);
void conn_turns_count_read(struct conn_turns *t, uint64_t read_ns, bool is_new);

#endif
