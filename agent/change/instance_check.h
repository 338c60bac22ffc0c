/* A single run of the check that a service announces in the catalog. */
#ifndef DECREE_AGENT_INSTANCE_CHECK_H
#define DECREE_AGENT_INSTANCE_CHECK_H

#include "announcer.h"
#include "health_probe.h"

struct instance_check {
    /* Given. cause: why it has failed; NULL if it has passed. */
    struct announcer *announcer;
    void (*done)(struct instance_check *c, const char *cause);

    char *url; /* owned */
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
