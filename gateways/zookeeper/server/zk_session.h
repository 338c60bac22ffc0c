/* Serves the sessions of ZooKeeper's clients on their connections. */
#ifndef DECREE_ZK_SESSION_H
#define DECREE_ZK_SESSION_H

#include "zk_server.h"

/* Starts z->conns. Time limits need zk_conns_wake_all several times a second. */
void zk_sessions_start(struct zk_server *z, uv_loop_t *loop, const struct gateway_sockets *sockets,
    size_t connections_max);
/* Closes the connections. The sessions stay in the store, so that their clients can move. */
void zk_sessions_stop(struct zk_server *z);
/* For the callbacks of zk_feed_handler. */
void zk_sessions_take_marker(struct zk_server *z, const struct zk_kv *kv);
void zk_sessions_wake_awaiting(struct zk_server *z);

#endif
