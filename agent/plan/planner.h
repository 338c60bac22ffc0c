/* Answers `decree plan`, and the plan of `decree apply` (plan_keys.h). */
#ifndef DECREE_AGENT_PLANNER_H
#define DECREE_AGENT_PLANNER_H

#include "plan_watch.h"
#include "proposal.h"
#include "why.h"

struct planner;

/* All must outlive the planner. */
struct planner_env {
    struct service_set *set;
    const struct reporter *reporter;
    const struct plan_watch *watch;
    struct answer_lease *lease;
    struct why *why;
    bool (*must_wait)(const void *data); /* the files of another version may be live */
    void (*on_idle)(void *data);         /* planner_is_busy has ended */
    void *data;
};

struct planner *planner_new(const struct planner_env *env);
/* The watch has a new question, or none. */
void planner_see(struct planner *p);
/* A runner has had an event, or must_wait may have ended. */
void planner_wake(struct planner *p);
/* It has a question to answer. */
bool planner_is_busy(const struct planner *p);
/* The proposal that it has read for this plan, the caller's; or NULL. */
struct proposal *planner_take_proposal(struct planner *p, int64_t plan);
/* The loop must run until a check has ended. NULL is accepted; returns NULL. */
struct planner *planner_free(struct planner *p);

#endif
