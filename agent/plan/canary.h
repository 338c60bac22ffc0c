/* This host as a canary of `decree apply`: it really takes a proposed version, and keeps its
 * previous files at hand until the version is written. In each other case they come back. */
#ifndef DECREE_AGENT_CANARY_H
#define DECREE_AGENT_CANARY_H

#include "reporter.h"
#include "service_set.h"

struct canary;

/* Both arguments must outlive the canary, or its canary_stop. */
struct canary *canary_new(struct service_set *set, const struct reporter *reporter);
/* After the first configuration: takes back the new services of a canary that has crashed. */
void canary_recover(struct canary *c);
/* The reply of a read of PLAN_OPEN. */
void canary_see(struct canary *c, const json_t *reply);
/* Files of a proposal may be live. NULL is accepted. */
bool canary_is_busy(const struct canary *c);
/* Goes back. set->on_status follows when it is no longer busy. NULL is accepted. */
void canary_stop(struct canary *c);
/* After canary_stop: waits for no command. The next start goes back. NULL is accepted. */
void canary_abandon(struct canary *c);
/* After canary_stop, when it is not busy and the loop has run once more. Returns NULL. */
struct canary *canary_free(struct canary *c);

#endif
