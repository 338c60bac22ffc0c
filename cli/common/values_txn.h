/* The txn with the changed values of a version, or of its plan. It is a single revision, so that no
 * host renders half a version. Beyond the usual limits of a request it needs the call decreepb.Site
 * (site.proto), which has the highest limits of the log. */
#ifndef DECREE_CLI_VALUES_TXN_H
#define DECREE_CLI_VALUES_TXN_H

#include "rpc.h"
#include "tree.h"

enum {
    /* In a plan, a value has five of the 16,384 fields of a usual request. */
    VALUES_TXN_USUAL_MAX = 3100,
    VALUES_TXN_FRAME_BYTES = 48, /* of a value, beside its key and its bytes */
    /* An entry of the log has 10 MiB, and the version's other writes need room too. */
    VALUES_TXN_BYTES_MAX = 9728 * 1024,
};

/* Puts the operations of a txn into nested txns, each with up to NESTED_MAX of them. */
enum { NESTED_MAX = 14 }; /* nested lists share TXN_OPS_MAX */
json_t *txn_nest(json_t *list_consume);
/* Appends a put, or with is_deleted a deletion. */
void values_txn_add(json_t *list, const struct tree_entry *e);
size_t values_txn_bytes(const struct tree *writes);
/* Sends the txn with these writes. Has the outcomes of rpc_call, or CMD_SAID_NO. */
int values_txn_send(struct rpc *rpc, const struct tree *writes, json_t *txn_consume, json_t **ret,
    struct err *reterr);

#endif
