/* A single run of the check that a service announces in the catalog. */
#ifndef DECREE_AGENT_INSTANCE_CHECK_H
#define DECREE_AGENT_INSTANCE_CHECK_H

#include "announcer.h"
#include "cycle_io.h"
#include "health_probe.h"

struct instance_check {
    /* Given. `done` gets an EVENT_DONE. */
    struct announcer *announcer;
    void (*done)(struct instance_check *c, struct cycle_event result);
    bool was_drained; /* at the start of the run */
    bool vouches;     /* see announcer_vouch */

    char *url; /* owned */
    uint64_t hung_at_ms;
    struct health_probe *probe;
};

/* Returns false if nothing is announced. Else `done` follows, later. */
bool instance_check_start(
    struct instance_check *c, const struct announce_spec *spec, uint64_t timeout_ms);
/* `done` does not follow. Returns whether a check was running. */
bool instance_check_cancel(struct instance_check *c);
/* After a change. */
void instance_check_reset(struct instance_check *c);

#endif
