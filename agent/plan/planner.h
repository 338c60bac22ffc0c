/* Answers `decree plan`, the plan of `decree apply`, and `decree why` (plan_keys.h, why_keys.h). */
#ifndef DECREE_AGENT_PLANNER_H
#define DECREE_AGENT_PLANNER_H

#include "canary.h"

struct planner;

/* All arguments must outlive the planner. */
struct planner *planner_new(
    struct service_set *set, const struct reporter *reporter, struct canary *canary);
/* PLAN_OPEN may have changed. */
void planner_look(struct planner *p);
/* The loop must run until a check has ended. NULL is accepted; returns NULL. */
struct planner *planner_free(struct planner *p);

#endif
