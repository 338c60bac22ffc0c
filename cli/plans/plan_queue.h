/* A command's place among the commands waiting for the open plan (plan_keys.h). */
#ifndef DECREE_CLI_PLAN_QUEUE_H
#define DECREE_CLI_PLAN_QUEUE_H

#include "plan_lease.h"

/* A command's behaviour while another plan is open. */
enum plan_manner {
    PLAN_WAITS_BRIEFLY,
    PLAN_WAITS_FOR_APPLY, /* for as long as an apply runs. It also notices if a revert ends it */
    PLAN_ENDS_APPLY,      /* likewise, but it ends the other apply, and passes the queue */
};

/* Begin with the first member. */
struct plan_queue {
    enum plan_manner manner;
    bool has_ended_apply;  /* of another command ... */
    bool has_ended_checks; /* ... which was no revert, and had called no host yet */
    int64_t arrived_at;    /* the revision of its first ticket; 0: it has not waited */

    /* Private. */
    struct plan_lease *ticket;
    int64_t ticket_revision;
};

/* Returns when it is this command's turn, and no plan is open. deadline_ms limits the wait for a
 * plan that is no apply; 0: such a plan is ignored. Outcomes as rpc_call, or CMD_SAID_NO. */
int plan_queue_wait(
    struct plan_queue *q, struct rpc *rpc, uint64_t deadline_ms, struct err *reterr);
/* Whether a revert runs or waits. */
bool plan_queue_has_revert(struct rpc *rpc);
/* Lets the next command go. */
void plan_queue_leave(struct plan_queue *q);

#endif
