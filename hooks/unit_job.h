/* Commands such as `systemd:reload nginx.service`. A helper process gives systemd the job, waits
 * for its result, and prints why it has failed. The helper prints no output of the unit, and so no
 * secret. The end of the helper does not end the job. */
#ifndef DECREE_HOOKS_UNIT_JOB_H
#define DECREE_HOOKS_UNIT_JOB_H

#include <stdbool.h>

#include "err.h"

/* The output of a helper that succeeds only because its verb spares a stopped unit. */
#define UNIT_JOB_STOPPED_TEXT "the unit is stopped"
/* In a line of a helper's output, it follows the name of a unit and a blank. */
#define UNIT_STAYS_STOPPED_TEXT "is stopped, and stays stopped"
/* Returns the unit of such a line, which the caller frees; nullptr for any other line. */
char *unit_job_stopped_unit(const char *line);

/* It precedes the name of a unit. Commands look for it too. */
#define UNIT_IS_MISSING_TEXT "this host has no unit "

/* Only the agent names this command: UNIT_JOB_REPORT UNIT [OPTION OF JOURNALCTL]… prints a line with
 * the state of the unit, and then becomes journalctl. Its output may have secrets. */
#define UNIT_JOB_REPORT "systemd:report"
#define UNIT_JOB_ANY "*.service" /* as its UNIT: the options name the units */

/* Does this command line, or first word, begin with "systemd:"? */
bool unit_job_is_named(const char *text);
bool unit_job_is_unit_name(const char *name);
/* With its suffix, such as ".service". The caller's. */
char *unit_job_full_name(const char *name);
/* Returns 0 if the words are a known verb and a unit, or -EINVAL with a text. */
int unit_job_check(char *const *words, struct err *reterr);
/* Returns the command that verifies such a job, the caller's (argv_free). */
char **unit_job_verification(char *const *words);
/* Returns the command that restarts the unit of such a job, likewise. */
char **unit_job_restart(char *const *words);
/* Is this such a verification, which only asks? */
bool unit_job_only_asks(char *const *words);
/* The helper. Ends with 0, with 1 if the unit has failed, or with MANAGER_NO_RESULT. */
_noreturn_ void unit_job_main(char *const *words);

#endif
