/* A job with hosts = all runs on each host, so each host needs a record of its own. It has the
 * fields of a schedule, the last runs in "runs", and in "holder" the token of the run in progress.
 * For example, a nightly cleanup can be ok on web1 and failed on web2.
 *
 * The key has a lease of the host's agent, so it disappears with the agent, even after a crash. The
 * shared schedule of such a job is suspended, and readers skip it while the job has a record of any
 * host. */
#ifndef DECREE_FLEET_JOB_HOST_H
#define DECREE_FLEET_JOB_HOST_H

#include "job_record.h"

enum { JOB_HOST_RUNS_MAX = 5 }; /* few, since `decree status` reads the runs of all hosts */

struct job_host {
    struct job_schedule schedule;
    json_t *runs;   /* owned; or NULL */
    int64_t holder; /* the token of the run in progress, for job_status_now */
};

/* Returns the record in a stored text. An invalid text gives a record without a schedule. */
struct job_host job_host_parse(struct bytes text);
/* Returns the text to store, which the caller frees. */
char *job_host_format(const struct job_host *h);
void job_host_deinit(struct job_host *h);
/* Returns the host's name in `rest`, which comes from job_key_split. It is empty for any other
 * key. */
struct bytes job_host_of_key(struct bytes rest);

#endif
