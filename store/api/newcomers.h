/* Connections before their first request. Thousands may come at once, such as after a restart of
 * all agents, and a TLS handshake takes a millisecond. Together they get NEWCOMERS_TURN_US in each
 * iteration, so connected clients hardly notice them.
 *
 * Other connections share that time for costly steps: the close after a client has left, the
 * freeing of many streams, and a read that did not fit into its iteration. The budgets of
 * connections and streams limit the queues. */
#ifndef DECREE_STORE_API_NEWCOMERS_H
#define DECREE_STORE_API_NEWCOMERS_H

#include <stdint.h>

#include "list.h"

struct newcomers {
    struct list fresh, begun; /* wait for their first read, or for a later step */
    struct list cheap;        /* wait to read, and their last read was cheap */
    uint64_t turn_ns;         /* the caller adds the time of each read */
    uint64_t cheap_ns;        /* the same for connections from `cheap` */
    uint64_t reads_ns;        /* spent on reads of other connections in this iteration */
    uint64_t costly_ns;       /* the part of it for costly reads */
    unsigned served, served_fresh;
};

void newcomers_init(struct newcomers *n);
/* Returns true if the connection may read now. Else puts its link into a queue, which the
 * connection may leave with list_del. */
bool newcomers_admit(struct newcomers *n, struct list *link, bool has_begun);
/* Takes the next connection from the queues. NULL: they are empty, or the time is used up. */
struct list *newcomers_next(struct newcomers *n);
/* The same for connections whose last read was cheap. */
struct list *newcomers_next_cheap(struct newcomers *n);
/* Begins the time of the next iteration. Returns true if connections wait for it. */
bool newcomers_end_turn(struct newcomers *n);

/* Established connections join the queue while reads fill the iteration. Returns whether a
 * connection may read now; otherwise `link` waits for newcomers_next or newcomers_next_cheap. */
bool newcomers_let_read(struct newcomers *n, struct list *link, uint64_t last_read_ns);
void newcomers_count_read(struct newcomers *n, uint64_t read_ns, bool is_new);

#endif
