/* Shows a proposal to the agents, and collects their answers (plan_keys.h). */
#ifndef DECREE_CLI_PLAN_ASK_H
#define DECREE_CLI_PLAN_ASK_H

#include "open_plan.h"
#include "plan_answers.h"
#include "progress.h"

/* A proposal fits into a single request, with its longer keys and its lease. */
enum { PLAN_KEYS_MAX = 500, PLAN_BYTES_MAX = 1024 * 1024 };
enum { PLAN_WAIT_MS = 40 * 1000 }; /* a check has 30 s by default */

struct plan_request {
    /* The answers give its scopes. With wants_progress, the wait lasts while any host is working,
     * and ends some seconds after the last news. */
    struct plan_question question;
    const struct tree *proposal; /* complete keys, not sorted; is_deleted proposes a deletion */
    const struct tree *bundles;  /* put first, with the number of the lease appended; or NULL */
    uint64_t wait_ms;            /* for an earlier plan to end, and again for the answers */
    bool is_urgent;              /* it waits only briefly, even for a host that is working */
    bool heeds_departures; /* it looks for hosts that leave, so each host must have its groups */
    uint64_t silence_ms; /* so long it waits for a needed host that has not left (presence.h) */
    int64_t began_ms; /* of the command, since 1970; a host that was paused before is not needed */
    const char *reader_group; /* not NULL: a group of diff_host, which then shows hand-made files */
    bool shows_private;
    const struct progress *progress; /* or NULL */
};

/* Opens the plan, and waits until all awaited hosts have answered or the time is over. Appends the
 * diffs, as the host wrote them. Call open_plan_end in each case. Outcomes as rpc_call, or
 * CMD_SAID_NO. */
int plan_ask_in(struct open_plan *plan, const struct plan_request *q, struct plan_answers *answers,
    struct strbuf *ret_diffs, struct err *reterr);
/* The same in a plan of its own, which it ends. */
int plan_ask(struct rpc *rpc, const struct plan_request *q, struct plan_answers *answers,
    struct strbuf *ret_diffs, struct err *reterr);

#endif
