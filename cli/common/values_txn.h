/* The txn with the changed values of a version, or of its plan. It is a single revision, so that no
 * host renders half a version. Beyond the usual limits of a request it needs the call decreepb.Site
 * (site.proto), which has the highest limits of the log. */
#ifndef DECREE_CLI_VALUES_TXN_H
#define DECREE_CLI_VALUES_TXN_H

#include "rpc.h"
#include "values_size.h"

/* Puts the operations of a txn into nested txns, each with up to NESTED_MAX of them. */
enum { NESTED_MAX = 14 }; /* nested lists share TXN_OPS_MAX */
json_t *txn_nest(json_t *list_consume);
/* Appends a put, or with is_deleted a deletion. */
void values_txn_add(json_t *list, const struct tree_entry *e);
/* Sends the txn with these writes. Has the outcomes of rpc_call, or CMD_SAID_NO. */
int values_txn_send(struct rpc *rpc, const struct tree *writes, json_t *txn_consume, json_t **ret,
    struct err *reterr);

#endif
