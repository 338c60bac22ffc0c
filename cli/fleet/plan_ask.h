/* Shows a proposal to the agents, and collects their answers (plan_keys.h). */
#ifndef DECREE_CLI_PLAN_ASK_H
#define DECREE_CLI_PLAN_ASK_H

#include "plan_answers.h"
#include "progress.h"
#include "rpc.h"

/* A proposal fits into a single request, with its longer keys and its lease. */
enum { PLAN_KEYS_MAX = 500, PLAN_BYTES_MAX = 1024 * 1024 };
enum { PLAN_WAIT_MS = 40 * 1000 }; /* a check has 30 s by default */

struct plan_question {
    const struct tree *proposal; /* complete keys, not sorted; is_deleted proposes a deletion */
    const char *diff_host;       /* or NULL */
    uint64_t wait_ms;            /* for an earlier plan to end, and again for the answers */
    struct bytes marks;          /* of secret keys */
    /* Of `decree apply`, else NULL: keys that are put first, with the number of the lease appended.
     */
    const struct tree *site_parts;
    bool is_revert, is_unchecked, wants_edits, repairs, joins; /* see plan_keys.h */
    const char *reader_group; /* not NULL: a group of diff_host, which then shows hand-made files */
    bool shows_private;
    uint64_t straggle_ms;         /* ends the wait so long after the last answer; 0: it does not */
    const struct progress *progress; /* or NULL */
};

/* Waits until all awaited hosts have answered or the time is over, and withdraws the proposal.
 * Appends the diffs, as the host wrote them. Outcomes as rpc_call, or CMD_SAID_NO. */
int plan_ask(struct rpc *rpc, const struct plan_question *q, struct plan_answers *answers,
    struct strbuf *ret_diffs, struct err *reterr);

#endif
