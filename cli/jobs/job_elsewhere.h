/* `decree jobs NAME --run` on a machine without the job. */
#ifndef DECREE_CLI_JOB_ELSEWHERE_H
#define DECREE_CLI_JOB_ELSEWHERE_H

#include "commands.h"

/* Returns -EINVAL, with the command for ssh if the store knows a host of the job. */
int job_elsewhere_refuse(const struct cli *cli, const char *name, struct err *reterr);

#endif
