/* Writes at the same path go one after the other. This saves txns that would fail their compares;
 * correctness does not depend on it. */
#ifndef DECREE_ZK_TURNS_H
#define DECREE_ZK_TURNS_H

#include "zk_conn.h"

enum { ZK_TURN_QUEUES = 1024 }; /* paths share them by their hash; also limits the txns under way */

struct zk_turn_queue {
    struct list waiting;
    uint64_t paused_until_ms;
};

struct zk_turns {
    struct zk_turn_queue queues[ZK_TURN_QUEUES];
};

struct zk_turn {
    struct zk_conn *conn;
    struct list link;
    struct zk_turn_queue *queue; /* NULL: not in a queue */
    unsigned races_lost;         /* by this write; the owner counts them */
};

void zk_turns_init(struct zk_turns *all);
/* A gateway has put ZK_YIELD with this path. */
void zk_turns_pause(struct zk_turns *all, struct bytes path);
/* Joins the queue, and returns whether the write may go. If not, ask again in each step. */
bool zk_turn_take(struct zk_turns *all, struct zk_turn *turn, struct bytes path);
/* Whether a failed txn of this write should put ZK_YIELD. */
bool zk_turn_is_starving(const struct zk_turn *turn);
/* Leaves the queue, if any, and wakes the next connection. */
void zk_turn_end(struct zk_turn *turn);

#endif
