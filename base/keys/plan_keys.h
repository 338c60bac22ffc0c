/* The keys through which `decree plan` and the agents talk (docs/reference/plans.md). Each has a
 * lease.
 *
 * The command writes a plan in a single transaction, whose revision is the plan's number:
 *
 *     PLAN_OPEN           JSON. "scopes": the services with a scope in this object are asked; all
 *                         services without it. "diff": the host that shall send diffs. This key is
 *                         also the lock that allows one plan at a time. "site": there are proposed
 *                         bundles (site_keys.h). "control": a host runs a failed check again with
 *                         its present files, and answers "broken" if it fails too. "revert": no
 *                         guard of a new version applies. "unchecked": no check runs. "edits": all
 *                         services of the site also answer for files that were edited by hand.
 *                         "repair": these are written again. "joins": the host counts its "trial"
 *     PLAN_VALUES KEY     PLAN_PUT and the proposed value, or PLAN_DELETE. It has the rights of KEY
 *
 * Each asked agent answers in a single transaction:
 *
 *     PLAN_ANSWERS HOST   the services that would change (fleet/plan_answer.h)
 *     PLAN_DIFFS HOST/SERVICE NUL SOURCE NUL SOURCE…
 *                         the diff. A reader also needs the right for each SOURCE: a key, or a
 *                         prefix that ends with a slash. Beyond 128 sources, the right for all keys
 *
 * The canaries of `decree apply` have a second plan with the same proposal, which asks no host.
 * fleet/canary_record.h has its values:
 *
 *     PLAN_OPEN           calls the canaries. A host keeps the proposal only while it is called
 *     SITE_GROUPS GROUP SITE_PROPOSED SITE_PROPOSED_CANARY LEASE/TURN
 *                         the order for a host, which only a deployer can write
 *     PLAN_ANSWERS HOST   its claim, then its verdict. The host renews the lease of this key
 *
 * store/auth/auth_check.c has the rules for the keys below PLAN_SECRETS. */
#ifndef DECREE_BASE_PLAN_KEYS_H
#define DECREE_BASE_PLAN_KEYS_H

#define PLAN_OPEN "_decree/plan/open"
#define PLAN_ANSWERS "_decree/plan/answers/"
#define PLAN_ANSWERS_END "_decree/plan/answers0"
#define PLAN_SECRETS "_decree/plan/secret/"
#define PLAN_DIFFS PLAN_SECRETS "diffs/"
#define PLAN_VALUES PLAN_SECRETS "values" /* services read only keys that begin with a slash */

#define PLAN_PUT "+"
#define PLAN_DELETE "-"

/* After SITE_PROPOSED, and before the number of the lease. See agent/site/site_proposal.h. */
#define SITE_PROPOSED_BUNDLE "bundle/"
#define SITE_PROPOSED_CANARY "canary/"
/* JSON. The diff has the lines of hand-made files, and is sealed for "seal_key". With "private",
 * also of files that not all users may read. */
#define SITE_PROPOSED_READER "reader/"
/* Only commands of commit dd19cff9 supply values. */
#define SITE_PROPOSED_VALUES "values/"
#define SITE_SUPPLIED_SCOPE "#"        /* before a scope; sorts before all keys */
#define SITE_SUPPLIED_OWN "/.supplied" /* a proposed value of a host: the keys with its name */

enum {
    PLAN_TTL_S = 10,                  /* so long a killed command keeps the next plan waiting */
    PLAN_TIME_MAX_MS = 5 * 60 * 1000, /* ten checks that use up their time */
    CANARY_LOST_S = 20,               /* without the store, a canary goes back after this time */
};

#endif
