/* Follows the records of all hosts, and their signs of life. */
#ifndef DECREE_CLI_HOST_WATCH_H
#define DECREE_CLI_HOST_WATCH_H

#include "arrivals.h"
#include "rpc.h"

/* Begin with the first two members. */
struct host_watch {
    struct rpc *rpc;
    struct arrivals *arrivals; /* gets all news */
    struct rpc_stream *stream; /* owned; NULL: the store does not answer */
    uint64_t heard_ms;
};

/* Reads all records, or waits for news, at most for wait_ms. Outcomes as rpc_call. After
 * V3_UNREACHABLE the caller may go on. */
int host_watch_step(struct host_watch *w, int wait_ms, struct err *reterr);
/* May this user read the records? Outcomes as rpc_call. */
int host_watch_try(struct rpc *rpc, struct err *reterr);

#endif
