/* The keys through which `decree plan`, `decree apply` and the agents talk
 * (docs/reference/apply.md). All but the fence have a lease.
 *
 * The command writes a plan in a single transaction, whose revision is the plan's number:
 *
 *     PLAN_OPEN           the question (fleet/plan_question.h). All agents watch this key. Only
 *                         one plan can be open at a time
 *     PLAN_VALUES KEY     PLAN_PUT and the proposed value, or PLAN_DELETE. It has the rights of KEY
 *
 * etcd cannot give a key below _decree/ the rights of another key. So a proposed secret lies
 * outside of this prefix there, in a copy for each role that needs it. The question names these
 * roles:
 *
 *     PLAN_ETCD_SECRETS ROLE KEY   as in PLAN_VALUES. ROLE belongs to a group or to a host
 *
 * Each asked agent answers in a single transaction:
 *
 *     PLAN_ANSWERS HOST   the services that would change (fleet/plan_answer.h)
 *     PLAN_DIFFS HOST/SERVICE NUL SOURCE NUL SOURCE…
 *                         the diff. A reader also needs the right for each SOURCE: a key, or a
 *                         prefix that ends with a slash. Beyond 128 sources, the right for all keys
 *
 * An apply keeps its plan open until the write, and calls the hosts (fleet/host_call.h):
 *
 *     SITE_GROUPS GROUP SITE_PROPOSED SITE_PROPOSED_CALL HOST
 *                         the call, which only a deployer can write and only its host watches.
 *                         GROUP is the first of the host's groups in the alphabet
 *     PLAN_ANSWERS HOST   its claim, then its results. The host renews the lease of this key
 *
 * Commands that may change a role take turns (fleet/site_lock.h). Waiting applies go in the order
 * of their tickets:
 *
 *     PLAN_LOCK           a question as in PLAN_OPEN, which only describes the holder
 *     PLAN_TICKETS LEASE  empty, or "revert" for a command that passes the others
 *
 * Commands share one fence against late copies of their writes (client/fence.h):
 *
 *     PLAN_FENCE          empty, and without a lease. It exists once a reply has got lost
 *
 * store/auth/auth_check.c has the rules for the keys below PLAN_SECRETS. */
#ifndef DECREE_BASE_PLAN_KEYS_H
#define DECREE_BASE_PLAN_KEYS_H

#define PLAN_OPEN "_decree/plan/open"
#define PLAN_ANSWERS "_decree/plan/answers/"
#define PLAN_ANSWERS_END "_decree/plan/answers0"
#define PLAN_LOCK "_decree/plan/lock"
#define PLAN_TICKETS "_decree/plan/waiting/"
#define PLAN_TICKETS_END "_decree/plan/waiting0"
#define PLAN_FENCE "_decree/plan/fence"
#define PLAN_SECRETS "_decree/plan/secret/"
#define PLAN_DIFFS PLAN_SECRETS "diffs/"
#define PLAN_VALUES PLAN_SECRETS "values" /* services read only keys that begin with a slash */

#define PLAN_ETCD_SECRETS "_proposed/"

#define PLAN_PUT "+"
#define PLAN_DELETE "-"

#define SITE_PROPOSED_CALL "host/"
/* After SITE_PROPOSED, and before the number of the lease. See agent/site/site_read.h. */
#define SITE_PROPOSED_BUNDLE "bundle/"
#define SITE_PROPOSED_SIGNED "signed/" /* the statement of a signed site */
#define SITE_PROPOSED_PIECE "piece/"   /* and its digest with a slash */
/* JSON. The diff has the lines of hand-made files, and is sealed for "seal_key". With "private",
 * also of files that not all users may read. */
#define SITE_PROPOSED_READER "reader/"

enum {
    PLAN_TTL_S = 10,                  /* so long a killed dry run keeps the next plan waiting */
    APPLY_TTL_S = 50,                 /* 45 s without the command, and the time between two renewals */
    PLAN_TIME_MAX_MS = 5 * 60 * 1000, /* of `decree plan`: ten checks that use up their time */
    PLAN_PROGRESS_MS = 1500,          /* so often a host with slow checks says that it is working */
    PLAN_PATIENT_PROGRESS_MS = 5000,  /* the same after the first time, for a patient command */
};

#endif
