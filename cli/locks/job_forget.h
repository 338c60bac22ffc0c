/* Ends the alarms of jobs with hosts = all for hosts that leave. */
#ifndef DECREE_CLI_JOB_FORGET_H
#define DECREE_CLI_JOB_FORGET_H

#include "rpc.h"

/* Deletes the records of the host for the jobs of a group, or for all jobs if group is NULL. */
void job_forget_host(struct rpc *rpc, const char *group, const char *host);

#endif
