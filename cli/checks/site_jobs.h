/* Finds the mistakes in sections [job] that need no host. All results are lines of text. */
#ifndef DECREE_CLI_SITE_JOBS_H
#define DECREE_CLI_SITE_JOBS_H

#include "site.h"

struct rendered;

/* Adds to the warnings and notes of the site. */
void site_jobs_lint(struct site *s);
/* Names each job that seems to be a job of the last version under a new name. */
void site_jobs_find_renamed(const struct site *last, const struct site *s, struct diagnostics *out);

/* skipped_times.c: names each job whose time daylight saving skips, unless `last` has it with the
 * same time. Finds nothing on a machine without systemd. */
void site_jobs_find_skipped(const struct site *last, const struct site *s, struct diagnostics *out);

/* job_mistakes.c: finds in a rendered service what the plan of any host would refuse. Returns false
 * if this machine cannot test all calendars. */
bool site_jobs_find_mistakes(const struct rendered *r, struct diagnostics *out);

#endif
