/* The sentences that sum up a plan, just before the question:
 *
 *     1 file changes on 2 of 5 hosts, and its check passes. haproxy reloads, first on lb1. */
#ifndef DECREE_CLI_PLAN_SUMMARY_H
#define DECREE_CLI_PLAN_SUMMARY_H

#include "plan_answers.h"

struct plan_summary {
    const struct plan_answers *answers;
    size_t n_hosts;       /* of the site */
    const char *canaries; /* their names; "" if all hosts change at once */
    bool is_dry_run;      /* the verbs get "would" */
};

void plan_summary_append(const struct plan_summary *s, struct strbuf *out);

#endif
