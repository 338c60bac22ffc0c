/* The users of an etcd whose ranges of keys reach into a site. */
#ifndef DECREE_CLI_ETCD_USERS_H
#define DECREE_CLI_ETCD_USERS_H

#include "rpc.h"

/* Both are owned lists of names. Begin with {0}. */
struct etcd_users {
    json_t *writers; /* of any key below SITE_KEYS */
    json_t *readers; /* of the site or of plans; without the writers, and without mere hosts */
};

void etcd_users_deinit(struct etcd_users *u);
/* Needs root. Outcomes as rpc_call. */
int etcd_users_read(struct rpc *rpc, struct etcd_users *ret, struct err *reterr);

#endif
