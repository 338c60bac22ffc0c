/* The drain of a host in maintenance (maintenance_rules.h). It is a claim, as for a change
 * (drains.h), but it outlasts the agent and a boot. The state directory has two files for this:
 *
 *     STATE_AWAY      since when the host is away, and how well its services worked before
 *     STATE_DRAINED   empty; it exists if the host has really left its balancers. The shipped units
 *                     then create the drain's file before any service starts, and never remove it
 */
#ifndef DECREE_AGENT_LASTING_DRAIN_H
#define DECREE_AGENT_LASTING_DRAIN_H

#include "service_tests.h"

/* Set the first member, and zero the rest. */
struct lasting_drain {
    struct service_set *set;

    struct service_baseline baseline; /* the caller sets it before the claim, in `memory` */
    int64_t since_ms;                 /* since 1970 */
    bool is_out;                      /* the drain has passed, and is saved */
    bool is_inherited;                /* an earlier agent process has saved it */
    const char *gap;                  /* why visitors may reach a broken host; or nullptr */
    struct arena memory;
};

/* Takes over the drain of an earlier agent process. Returns whether the host is away. */
bool lasting_drain_load(struct lasting_drain *d);
/* may_reload lets the host reload its nginx or HAProxy, to close their open connections. */
void lasting_drain_claim(struct lasting_drain *d, bool may_reload);
/* Says why the host is out, for its record. The text must be static. */
void lasting_drain_explain(const struct lasting_drain *d, const char *reason);

/* These three are about the claim. The second returns nullptr if nothing obstructs it. */
bool lasting_drain_waits(const struct lasting_drain *d);
const char *lasting_drain_obstacle(const struct lasting_drain *d);
bool lasting_drain_has_begun(const struct lasting_drain *d);

/* Returns whether any service has a drain or an instance, without which a drain has no effect. */
bool lasting_drain_is_possible(const struct lasting_drain *d);
/* Returns whether each service with a drain belongs to any of these groups. */
bool lasting_drain_is_within(const struct lasting_drain *d, struct texts groups);

/* Makes the drain outlast the agent. Returns 0, or -errno with a text. */
int lasting_drain_save(struct lasting_drain *d, struct err *reterr);
/* Ends the claim and keeps the baseline, for another try. */
void lasting_drain_give_up(const struct lasting_drain *d);
/* Ends the claim, and removes the files. */
void lasting_drain_end(struct lasting_drain *d);
void lasting_drain_deinit(struct lasting_drain *d);

#endif
