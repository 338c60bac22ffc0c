/* What all sessions of a gateway share. */
#ifndef DECREE_ZK_SERVER_H
#define DECREE_ZK_SERVER_H

#include "zk_feed.h"
#include "zk_turns.h"

struct zk_counts {
    uint64_t received, answered, events;
    uint64_t outstanding; /* requests that have begun */
    uint64_t latency_min_ms, latency_max_ms, latency_sum_ms;
    uint64_t writes, races_lost, store_failures, timeouts;
};

struct zk_server {
    struct v3_client *client;
    struct zk_tree tree;
    struct zk_watches watches;
    struct zk_feed *feed; /* owned */
    struct zk_conns conns;
    struct zk_turns turns;
    struct hmap sessions; /* by id. While a session moves, it has two connections */
    struct list awaiting; /* sessions that wait for a revision of the tree */
    int32_t timeout_min_ms, timeout_max_ms;
    bool is_member_slow; /* a renewal is overdue */
    struct zk_counts counts;
};

#endif
