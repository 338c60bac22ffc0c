/* Puts many keys in few txns, which may be repeated. Begin with the first two members. Functions
 * have the outcomes of rpc_call. */
#ifndef DECREE_CLI_PUT_BATCH_H
#define DECREE_CLI_PUT_BATCH_H

#include "rpc.h"

struct put_batch {
    struct rpc *rpc;
    int64_t lease; /* of all keys, or 0 */

    /* Private. */
    json_t *puts;
    size_t bytes;
};

/* May send the earlier puts. A value has at most 1 MiB, and no key may come twice. */
int put_batch_add(struct put_batch *b, struct bytes key, struct bytes value, struct err *reterr);
int put_batch_flush(struct put_batch *b, struct err *reterr);
void put_batch_deinit(struct put_batch *b);

#endif
