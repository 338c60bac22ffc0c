/* `decree jobs NAME --run`. */
#ifndef DECREE_CLI_JOB_START_H
#define DECREE_CLI_JOB_START_H

#include "commands.h"

/* Runs a section [job] of this host, shows its output, and returns the exit code for decree. */
int job_start_now(const struct cli *cli, const char *name);

#endif
