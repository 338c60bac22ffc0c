/* How a new member learns of the cluster, before its loop runs. */
#ifndef DECREE_STORE_NODE_NODE_JOIN_H
#define DECREE_STORE_NODE_NODE_JOIN_H

#include "peer.h"
#include "replica.h"

/* Implements replica_options.join. Asks the members in `founders`, at their peer URLs, until an
 * answer comes from a linearizable read. If there is none, *ret is the newest answer. Blocks, up to
 * 5 s for each silent URL. -EHOSTUNREACH if nobody answers, DECREE_EINVALID_CONFIG if `founders`
 * lists only `self`. */
int node_join_ask(const struct members *founders, const struct store_member *self,
    const struct peer_tls *tls, struct members_answer *ret, struct err *reterr);

#endif
