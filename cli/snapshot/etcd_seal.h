/* On etcd, the command does the work of the calls SealKey and Unseal (site.proto). Requests and
 * replies have the same form. Outcomes as rpc_call. */
#ifndef DECREE_CLI_ETCD_SEAL_H
#define DECREE_CLI_ETCD_SEAL_H

#include "rpc.h"

/* The first call in a cluster makes the key. */
int etcd_seal_key(struct rpc *rpc, json_t **ret, struct err *reterr);
/* requests: a list. All their messages come in a single reply. */
int etcd_unseal(struct rpc *rpc, const json_t *requests, json_t **ret, struct err *reterr);

#endif
