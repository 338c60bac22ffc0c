/* Reads the lasting znodes of a running ZooKeeper. Blocks. */
#ifndef DECREE_CLIENT_ZK_SOURCE_H
#define DECREE_CLIENT_ZK_SOURCE_H

#include "arena.h"
#include "err.h"
#include "zk_wire.h"

struct zk_source_node {
    struct bytes path, data, acl;
    struct zk_stat stat;
};

struct zk_source {
    struct zk_source_node *nodes; /* owned; parents before their children */
    size_t n;
    size_t n_ephemerals; /* left out, as is /zookeeper */
    struct arena memory;
};

/* place: HOST:PORT, or HOST:PORT/PATH for this znode and all below it. login: "user:password" of a
 * digest, or NULL. *ret begins as {0}. Returns 0, -EHOSTUNREACH, -EACCES or -EINVAL, with a text.
 */
int zk_source_read(struct zk_source *ret, const char *place, const char *login, struct err *reterr);
void zk_source_deinit(struct zk_source *s);

#endif
