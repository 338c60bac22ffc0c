/* A job with hosts = all, as the disk of this host knows it. `decree once` writes its runs into the
 * state directory, and the agent copies them to the store. All calls block. */
#ifndef DECREE_AGENT_LOCAL_JOB_H
#define DECREE_AGENT_LOCAL_JOB_H

#include "job_host.h"

/* Both borrowed. */
struct local_job {
    const char *state_dir;
    const char *name; /* as in the store */
};

/* Creates the directory with the runs of all jobs, and returns its path, the caller's. */
char *local_job_directory(const char *state_dir);
/* Reads the runs and the timer. The schedule has no mode unless the timer has hosts = all. It lacks
 * next_ms, which is the first due time after its since_ms. */
struct job_host local_job_read(struct local_job job, int64_t now_ms);
/* Returns 0 or -errno. */
int local_job_save(struct local_job job, const json_t *runs);
/* The newest run counts as running until the result is closed, or this process reads the job again.
 * Returns a descriptor or -errno. */
int local_job_hold(struct local_job job);

#endif
