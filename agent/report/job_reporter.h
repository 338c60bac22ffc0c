/* Keeps the schedules in the store (job_schedule.h) in step with the jobs of this host. So a job is
 * watched before its first run, and a suspended or removed job is not missed. */
#ifndef DECREE_AGENT_JOB_REPORTER_H
#define DECREE_AGENT_JOB_REPORTER_H

#include "service_set.h"

struct job_reporter;

/* Before the first cycle, which may remove a timer. The set must outlive the result. */
struct job_reporter *job_reporter_new(const struct service_set *set);
/* A service may have changed. */
void job_reporter_wake(struct job_reporter *r);
/* The loop must run once more. NULL is accepted; returns NULL. */
struct job_reporter *job_reporter_free(struct job_reporter *r);

#endif
