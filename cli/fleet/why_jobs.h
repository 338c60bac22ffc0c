/* The part of `decree why` for failed jobs. */
#ifndef DECREE_CLI_WHY_JOBS_H
#define DECREE_CLI_WHY_JOBS_H

#include "command_line.h"
#include "fleet.h"

/* Returns a row for each troubled job, with the journal of its run; the caller's. With arguments,
 * only for the jobs of that name that have run on a host of the fleet. */
json_t *why_jobs(const struct cli *cli, const struct fleet *fleet, const struct args *args);

#endif
