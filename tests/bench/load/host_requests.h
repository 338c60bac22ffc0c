/* The requests of an agent in the group web, with the services s0 to s4, when the template of s0
 * changes. tests/integration/apply/costs/simulated_host.py compares them with a real agent's. */
#ifndef DECREE_BENCH_HOST_REQUESTS_H
#define DECREE_BENCH_HOST_REQUESTS_H

#include "rpc.h"

enum host_request {
    ASK_END, /* of a script */
    ASK_REGIONS,
    ASK_WATCH,
    ASK_LEASE,
    ASK_FIRST_REPORT,
    ASK_PULSE,
    ASK_MEMBERS,
    ASK_RENEWAL,
    ASK_AUTH,
    ASK_PROPOSAL,
    ASK_VALUES,
    ASK_ANSWER_LEASE,
    ASK_ANSWER_RENEWAL,
    ASK_WORKING,
    ASK_ANSWER,
    ASK_CLAIM,
    ASK_RESULT,
    ASK_CONFIRMATION,
    ASK_CALL,
    ASK_PROBE,
    ASK_SITE,
    ASK_REPORT,
    ASK_LEAVE,
    ASK_FORMER,
    ASK_COHORT,
    ASK_JOIN,
    ASK_BOTH_COHORTS,
    ASK_MOVE,
};

/* Texts of a real agent, with $H for its name, $R for revisions, and $P for the plan. */
struct host_samples {
    char *record, *sign, *answer;
    bool is_previous; /* the agent is of release 0.3.0 */
};

struct host_knowledge {
    const struct host_samples *samples;
    char name[16];
    int64_t revision, lease, sign_revision;
    int64_t plan, plan_lease, answer_lease, call_revision, turn, tested_revision;
    int64_t cohort, former_cohort;
};

/* Appends the request to rpc->out, and returns its path. */
const char *host_request_write(
    const struct host_knowledge *h, enum host_request r, struct rpc *rpc);

#endif
