/* `decree plan`, `decree apply` and `decree why` reach an agent through the keys of plans. The
 * desk watches these keys, and hands each question or call to the module that answers it.
 *
 * Example: in an apply, the planner first answers the plan. When the command then calls this
 * host, the turn (turn_shell.h) takes over.
 *
 * All functions but plan_desk_new accept NULL. */
#ifndef DECREE_AGENT_PLAN_DESK_H
#define DECREE_AGENT_PLAN_DESK_H

#include "leftovers.h"
#include "reporter.h"
#include "service_set.h"

struct plan_desk;

/* The set must outlive the desk. The reporter must stay valid until plan_desk_stop. */
struct plan_desk *plan_desk_new(struct service_set *set, const struct reporter *reporter);
/* Takes over the turn of the previous agent process; see turn_shell_recover. */
void plan_desk_recover(struct plan_desk *d, struct leftovers *leftovers);
void plan_desk_set_standing(struct plan_desk *d, struct standing standing);
/* Lets a late host try its failed version once more, at an operator's request. */
void plan_desk_retry(struct plan_desk *d);
/* Takes an event of the watch on the plan's keys (on_plan in struct sync_handler). */
void plan_desk_take_event(struct plan_desk *d, const struct v3_event *event);
/* Call this when the site or the values have changed. */
void plan_desk_wake(struct plan_desk *d);
/* Returns whether a turn is under way, so that files of a proposal may be live. */
bool plan_desk_is_busy(const struct plan_desk *d);
/* Returns whether an apply would fail if the agent stopped now. */
bool plan_desk_awaits_pass(const struct plan_desk *d);
/* Ends the turn because the agent stops. set->on_status is called when the desk is no longer
 * busy. */
void plan_desk_stop(struct plan_desk *d);
/* Stops waiting for running commands, after plan_desk_stop. The next start of the agent rolls
 * back. */
void plan_desk_abandon(struct plan_desk *d);
/* Call this after plan_desk_stop, once the desk is not busy. The loop must run before
 * plan_desk_free. */
void plan_desk_close(struct plan_desk *d);
void plan_desk_free(struct plan_desk *d);

#endif
