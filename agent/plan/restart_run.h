/* Restarts a service of this host for `decree restart`, and verifies it. It changes no file. */
#ifndef DECREE_AGENT_RESTART_RUN_H
#define DECREE_AGENT_RESTART_RUN_H

#include "participant.h"
#include "service_set.h"

struct restart_run;

struct restart_run_env {
    struct service_set *set;
    const char *service;
    void (*on_news)(void *data);
    /* The output of the failed command is still on the disk. */
    void (*on_failure)(void *data, const struct service *s, const struct finding *f);
    void *data;
};

/* Takes the service away from its own runner until it has passed. Returns NULL if the host has no
 * such service with a restart command. */
struct restart_run *restart_run_new(const struct restart_run_env *env);
/* When the own runner is at rest. */
void restart_run_start(struct restart_run *r);
/* CHANGES_INSTALLING, CHANGES_FAILED, or else CHANGES_NONE. NULL is accepted, here and below. */
enum changes_state restart_run_state(const struct restart_run *r);
/* Leads to CHANGES_NONE. A restart command that has begun runs to its end. */
void restart_run_end(struct restart_run *r);
/* After restart_run_end: leaves a running restart command to itself. */
void restart_run_abandon(struct restart_run *r);
/* In CHANGES_NONE. Returns NULL. */
struct restart_run *restart_run_free(struct restart_run *r);

#endif
