/* Ends the alarms of jobs with hosts = all for hosts that leave. */
#ifndef DECREE_CLI_JOB_FORGET_H
#define DECREE_CLI_JOB_FORGET_H

#include "commands.h"

/* The names of the group's jobs on these hosts, as an array, the caller's. */
json_t *job_list_of_hosts(const struct cli *cli, const char *group, const json_t *hosts);
/* Deletes the records of the host for the jobs of a group, or for all jobs if group is NULL. */
void job_forget_host(struct rpc *rpc, const char *group, const char *host);

#endif
