/* All changed values of a version are written in a single txn (cli/common/values_txn.h), so they
 * must fit into one request. These limits let a command reject an oversized version before any
 * host tests it.
 *
 * Example: a version changes 4,000 values. This is more than VALUES_TXN_USUAL_MAX, so a usual
 * request cannot carry them, and the command needs a large request. */
#ifndef DECREE_FLEET_VALUES_SIZE_H
#define DECREE_FLEET_VALUES_SIZE_H

#include "tree.h"

enum {
    /* A usual request has at most 16,384 fields, and in a plan each value takes five of them. */
    VALUES_TXN_USUAL_MAX = 3100,
    VALUES_TXN_USUAL_BYTES_MAX = 1280 * 1024, /* a request has 1.5 MiB, also on etcd */
    /* etcd has no limit on fields. It allows 128 operations in a txn, and nested txns raise this to
     * about 19,000. */
    VALUES_TXN_ETCD_MAX = 10000,
    /* The overhead of each value in a request, in addition to its key and its contents. */
    VALUES_TXN_FRAME_BYTES = 48,
    /* An entry of the log has 10 MiB, and the version's other writes need room too. */
    VALUES_TXN_BYTES_MAX = 9728 * 1024,
};

static inline size_t values_txn_bytes(const struct tree *writes)
{
    size_t bytes = 0;

    for (size_t i = 0; i < writes->n; i++) {
        bytes += writes->entries[i].key.len + writes->entries[i].value.len + VALUES_TXN_FRAME_BYTES;
    }
    return bytes;
}

#endif
