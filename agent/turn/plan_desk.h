/* All that an agent does for commands that speak through the keys of plans: `decree plan`,
 * `decree apply` and `decree why`. All functions but the first accept NULL. */
#ifndef DECREE_AGENT_PLAN_DESK_H
#define DECREE_AGENT_PLAN_DESK_H

#include "leftovers.h"
#include "reporter.h"
#include "service_set.h"

struct plan_desk;

/* The set must outlive the desk, and the reporter its plan_desk_stop. */
struct plan_desk *plan_desk_new(struct service_set *set, const struct reporter *reporter);
/* As turn_shell_recover. */
void plan_desk_recover(struct plan_desk *d, struct leftovers *leftovers);
void plan_desk_set_standing(struct plan_desk *d, struct standing standing);
/* An operator asks the host to try the version again that it has failed. */
void plan_desk_retry(struct plan_desk *d);
/* As on_plan of struct sync_handler. */
void plan_desk_take_event(struct plan_desk *d, const struct v3_event *event);
/* The site or the values have news. */
void plan_desk_wake(struct plan_desk *d);
/* Files of a proposal may be live. */
bool plan_desk_is_busy(const struct plan_desk *d);
/* See turn_shell_awaits_pass. */
bool plan_desk_awaits_pass(const struct plan_desk *d);
/* Rolls back. set->on_status follows when it is no longer busy. */
void plan_desk_stop(struct plan_desk *d);
/* After plan_desk_stop: waits for no command. The next start rolls back. */
void plan_desk_abandon(struct plan_desk *d);
/* After plan_desk_stop, when it is not busy. The loop must run before plan_desk_free. */
void plan_desk_close(struct plan_desk *d);
void plan_desk_free(struct plan_desk *d);

#endif
