/* Copies this host's runs of jobs with hosts = all to the store (job_host.h). */
#ifndef DECREE_AGENT_JOB_PUBLISHER_H
#define DECREE_AGENT_JOB_PUBLISHER_H

#include "service_set.h"

struct job_publisher;

/* All arguments must outlive the result. */
struct job_publisher *job_publisher_new(
    const struct service_set *set, const struct state_dir *dir, const char *host);
/* A service may have changed. */
void job_publisher_wake(struct job_publisher *p);
/* The loop must run once more. NULL is accepted; returns NULL. */
struct job_publisher *job_publisher_free(struct job_publisher *p);

#endif
