/* A lease that a timer renews during each wait of rpc.h. The renewals use the client of the calls,
 * so the command leaves a stalled member even while it only watches. */
#ifndef DECREE_CLI_PLAN_LEASE_H
#define DECREE_CLI_PLAN_LEASE_H

#include "rpc.h"

struct plan_lease {
    int64_t id;
    int ttl_s;
    uint64_t renewed_ms;
    bool has_ended; /* the store has said so */

    /* Private. */
    uint64_t gap_ms, gap_ended_ms;
    struct rpc *rpc;
    struct v3_request *request;
    uv_timer_t timer;
};

/* Outcomes as rpc_call. *ret is the caller's. */
int plan_lease_grant(struct rpc *rpc, int ttl_s, struct plan_lease **ret, struct err *reterr);
/* The same in two halves, so the request can share a round trip. */
struct rpc_request *plan_lease_ask(struct rpc *rpc, int ttl_s);
int plan_lease_finish(struct rpc *rpc, struct rpc_request *request_consume, struct plan_lease **ret,
    struct err *reterr);
/* The length of the last gap in the renewals since that time, also if it still lasts; or 0. */
uint64_t plan_lease_gap_ms(const struct plan_lease *l, uint64_t since_ms);
/* Deletes its keys, also after Ctrl-C. NULL is accepted; returns NULL. */
struct plan_lease *plan_lease_revoke(struct plan_lease *l);

#endif
