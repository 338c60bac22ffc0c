/* What the runs of a timer's job on this host say about a change. The results lie in
 * STATEDIR/units. Times are the starts of runs, in milliseconds since 1970. All calls block. */
#ifndef DECREE_HOOKS_JOB_RESULTS_H
#define DECREE_HOOKS_JOB_RESULTS_H

#include "unit_bus.h"

struct job_results {
    int64_t good_ms, failed_ms; /* the newest of each, or 0 */
    int64_t failing_since_ms;   /* the failure that followed a success, on any host; or 0 */
};

/* For `decree once` in the unit of a section [job]. Members with 0 keep their earlier values. */
void job_results_report(const char *state_dir, const char *unit, struct job_results news);
/* Also notes the last run that systemd knows, since its next start erases the result. */
struct job_results job_results_read(int state_fd, struct unit u);
/* Notes that a version has caused the failures up to now, so they excuse no later version. */
void job_results_blame_version(int state_fd, const char *unit);
/* The time of the last such note, or 0. */
int64_t job_results_blamed_ms(const char *state_dir, const char *unit);

#endif
