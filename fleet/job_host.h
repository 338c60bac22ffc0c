/* The record of a host for a job with hosts = all: the fields of a schedule, with "runs", and with
 * "holder": the token of the run that goes on.
 *
 * The key has a lease of the host's agent, so it ends however the host leaves. The shared schedule
 * of such a job is suspended, and readers skip it while the job has a record of any host. */
#ifndef DECREE_FLEET_JOB_HOST_H
#define DECREE_FLEET_JOB_HOST_H

#include "job_record.h"

enum { JOB_HOST_RUNS_MAX = 5 }; /* `decree status` reads the records of all hosts */

struct job_host {
    struct job_schedule schedule;
    json_t *runs;   /* owned; or NULL */
    int64_t holder; /* as for job_status_now */
};

/* Takes any text. */
struct job_host job_host_parse(struct bytes text);
/* The caller's. */
char *job_host_format(const struct job_host *h);
void job_host_deinit(struct job_host *h);
/* The host in the rest of a key, as from job_key_split. Empty for any other key. */
struct bytes job_host_of_key(struct bytes rest);

#endif
