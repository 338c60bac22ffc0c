/* Adds the answers to needs to a snapshot. */
#ifndef DECREE_CLI_SNAPSHOT_FETCH_H
#define DECREE_CLI_SNAPSHOT_FETCH_H

#include "needs.h"
#include "rpc.h"

/* All borrowed. */
struct fetcher {
    struct rpc *rpc;
    struct snapshot *to;
    const struct site *known; /* its pieces of large files are not fetched */
    const char *directory;    /* with the checkout, for the questions to git */
    struct checkout checkout;
};

/* Takes a single round trip for any number of needs, and one more after a denial. Sorts the needs.
 * Outcomes as rpc_call. */
int snapshot_fetch(const struct fetcher *f, struct needs *needs, struct err *reterr);

#endif
