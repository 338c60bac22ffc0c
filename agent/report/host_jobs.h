/* The sections [job] of this host, as its timers on the disk and its services show them. */
#ifndef DECREE_AGENT_HOST_JOBS_H
#define DECREE_AGENT_HOST_JOBS_H

#include "job_schedule.h"
#include "service_set.h"

struct host_job {
    char *name; /* owned */
    struct job_timer timer;
    uint64_t review_at_ms; /* by clock_boot_ms; 0 after news */
};

/* Begin with {0}. */
struct host_jobs {
    struct host_job *all;
    size_t n;
};

/* Brings the list up to date. A removed job stays until its review. */
void host_jobs_scan(struct host_jobs *jobs, const struct service_set *set);
/* The store agrees with the timer. */
void host_job_note_review(struct host_job *job);
void host_jobs_deinit(struct host_jobs *jobs);

#endif
