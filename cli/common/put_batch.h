/* Puts many keys in small txns, which may be repeated and have no order. */
#ifndef DECREE_CLI_PUT_BATCH_H
#define DECREE_CLI_PUT_BATCH_H

#include "progress.h"
#include "rpc.h"
#include "tree.h"

/* Other writes and heartbeats wait behind a txn. A larger value is a txn by itself. */
enum { PUT_BATCH_BYTES = 128 * 1024 };

struct put_batch {
    struct rpc *rpc;
    int64_t lease;                   /* of all keys, or 0 */
    const struct progress *progress; /* or NULL */
};

/* A value has at most 1 MiB, and no key may come twice. Outcomes as rpc_call. */
int put_batch_send(struct put_batch b, const struct tree *puts, struct err *reterr);

#endif
