/* Takes and holds the lock of the site in the store. fleet/site_lock.h has the reason for the lock,
 * and its rules. Functions have the outcomes of rpc_call, or CMD_SAID_NO. */
#ifndef DECREE_CLI_PLAN_QUEUE_H
#define DECREE_CLI_PLAN_QUEUE_H

#include "plan_lease.h"
#include "site_lock.h"

/* Begin with the first member. */
struct plan_queue {
    enum lock_manner manner;
    bool is_holder;
    bool has_ended_apply;  /* of another command ... */
    bool has_ended_checks; /* ... which was no revert, and had called no host yet */
    int64_t arrived_at;    /* the revision of its first ticket; 0: it has not waited */
    int64_t head_revision; /* of the newest version, when this command took the lock */

    /* Private. */
    struct rpc_request *lease_request;
    struct plan_lease *lease; /* of its ticket and of its lock */
};

/* Asks for the lease of the lock, so that this request travels beside the next read. */
void plan_queue_prepare(struct plan_queue *q, struct rpc *rpc);
/* Returns when this command holds the lock. is_busy: another command was at work a moment ago. */
int plan_queue_take_lock(struct plan_queue *q, struct rpc *rpc, bool is_busy, struct err *reterr);
/* Whether this command has taken the lock, but has not renewed its lease in time. */
bool plan_queue_may_have_expired(const struct plan_queue *q);
/* Before a change of a role. Takes an expired lock again, and fails if another command has it. */
int plan_queue_check_lock(struct plan_queue *q, struct rpc *rpc, struct err *reterr);
/* Gives up the lock, or the place in the queue. */
void plan_queue_leave(struct plan_queue *q);

/* Returns when no plan is open. `decree plan put` and `decree why` open a plan without the lock.
 * The deadline limits the wait, but an apply waits for another apply as long as that runs. */
int plan_queue_await_plan(
    struct plan_queue *q, struct rpc *rpc, uint64_t deadline_ms, struct err *reterr);
/* Whether a revert runs or waits. */
bool plan_queue_has_revert(struct rpc *rpc);

#endif
