/* Follows the records of all hosts, and their signs of life. */
#ifndef DECREE_CLI_HOST_WATCH_H
#define DECREE_CLI_HOST_WATCH_H

#include "arrivals.h"
#include "rpc.h"

/* Begin with the first two members. */
struct host_watch {
    struct rpc *rpc;
    struct arrivals *arrivals; /* gets all news */
    struct rpc_stream *stream; /* owned; or NULL */
    int64_t read_revision;     /* if the last step has read all records; else 0 */
    bool has_many_hosts;
    uint64_t heard_ms;
};

static inline bool host_watch_is_lost(const struct host_watch *w)
{
    return w->stream == NULL && w->read_revision == 0;
}

/* Reads all records, or waits for news, at most for wait_ms. Outcomes as rpc_call. After
 * V3_UNREACHABLE the caller may go on. */
int host_watch_step(struct host_watch *w, int wait_ms, struct err *reterr);
/* A step with a read of all records in any case. */
int host_watch_read(struct host_watch *w, struct err *reterr);
/* May this user read the records? Outcomes as rpc_call. */
int host_watch_try(struct rpc *rpc, struct err *reterr);

#endif
