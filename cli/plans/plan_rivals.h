/* The other commands that are at work on the site: the open plan, the holder of the lock, and the
 * queue (plan_keys.h). plan_queue.h decides what to do about them. */
#ifndef DECREE_CLI_PLAN_RIVALS_H
#define DECREE_CLI_PLAN_RIVALS_H

#include "plan_question.h"
#include "rpc.h"

#define TICKET_OF_REVERT "revert"

/* The value of PLAN_OPEN or of PLAN_LOCK. */
struct rival {
    struct plan_question question;
    int64_t lease; /* 0: the key does not exist */
};

/* Begin with the first two members. */
struct rivals {
    bool sees_queue;   /* false: only the open plan is read, as a user of `plan put` may */
    int64_t own_lease; /* of this command's ticket and lock; or 0 */

    struct rival plan, holder;
    size_t n_ahead; /* tickets that are earlier than this command's ticket, or of a rollback */
    bool has_own_ticket, has_waiting_revert;
    int64_t revision;
    struct arena memory;
};

/* The last words about the rivals, so none are printed twice. Begin with {0}. */
struct rivals_told {
    uint64_t rival; /* a hash of the sentence */
    int64_t bake_ends_ms;
    size_t n_ahead;
};

/* Outcomes as rpc_call. */
int rivals_read(struct rivals *r, struct rpc *rpc, struct err *reterr);
void rivals_deinit(struct rivals *r);
#define _cleanup_rivals_ _cleanup_(rivals_deinit)
/* Returns after the next change, or at the deadline. The next read meets each failure again. */
void rivals_await_change(const struct rivals *r, struct rpc *rpc, uint64_t deadline_ms);

/* Whether this command may call hosts, in contrast to a dry run. */
bool rival_is_apply(const struct rival *r);
/* Prints "decree: DEED the apply of AUTHOR". */
void rival_name(const struct rival *r, const char *deed);
/* Names the rival, and the length of the queue, once after each change. */
void rivals_tell(const struct rivals *r, struct rpc *rpc, struct rivals_told *told);

#endif
