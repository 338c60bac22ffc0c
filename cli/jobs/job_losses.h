/* Says where the rules of jobs have cost work, as compared with cron. */
#ifndef DECREE_CLI_JOB_LOSSES_H
#define DECREE_CLI_JOB_LOSSES_H

#include <jansson.h>

/* rows: of job_rows.h. Prints a line for each job with such a run in the last week. */
void job_losses_print(const json_t *rows);

#endif
