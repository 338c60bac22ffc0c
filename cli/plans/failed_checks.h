/* The words of the failed checks of a plan. A *row* is as in `decree why -o json`. */
#ifndef DECREE_CLI_FAILED_CHECKS_H
#define DECREE_CLI_FAILED_CHECKS_H

#include "plan_answers.h"
#include "rpc.h"

/* A row for each check with an output; the caller's. */
json_t *failed_checks_list(const struct plan_answers *answers);
/* The same for the checks that stop nothing, but have new warnings. */
json_t *failed_checks_list_warned(const struct plan_answers *answers);
/* After the plan has ended: asks the hosts, and adds the outputs to the rows. A failure is silent,
 * since the plan's table has a command to repeat the question.
 *
 * A colleague's plan may have run the same checks meanwhile. Its output must not be printed or
 * published in place of ours, so the question names the number of our plan. With 0, it asks
 * for the newest output. */
void failed_checks_fetch(struct rpc *rpc, const struct fleet *fleet, int64_t plan, json_t *rows);
/* Prints equal outputs once, and then the reason for each missing output. */
void failed_checks_print(const json_t *rows);
/* Appends a warning for each line of the outputs, with its service and its hosts. */
void failed_checks_as_warnings(const json_t *rows, struct diagnostics *out);

/* A dry run has no entry in the log of the site, so this notes its rows for `decree why`. Call it
 * before they have outputs. */
void failed_checks_note_dry_run(struct rpc *rpc, json_t *rows);
/* Fetches and prints them, unless a version was written since. service may be NULL. */
void failed_checks_show_dry_run(struct rpc *rpc, const struct fleet *fleet, const char *service);

#endif
