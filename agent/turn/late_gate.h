/* Stops the services of a host that lacks a tested version, so that it can take the version as a
 * whole (late_host.h). Live keys pass the gate. It also keeps the failure of such a version. */
#ifndef DECREE_AGENT_LATE_GATE_H
#define DECREE_AGENT_LATE_GATE_H

#include "late_record.h"
#include "service_set.h"

/* Begin with the first member. */
struct late_gate {
    struct service_set *set;
    struct late_record record;
    struct finding other_failure; /* for the services that have not failed themselves */
    bool is_saved;
};

/* After the first configuration. */
void late_gate_load(struct late_gate *g);
void late_gate_deinit(struct late_gate *g);

/* As awaits_version in struct cycle_facts. */
const struct finding *late_gate_of(struct late_gate *g, const struct service_entry *e);
/* The service has a change, and waits at the gate. */
bool late_gate_has_stopped(struct late_gate *g, const struct service_entry *e);
/* Returns whether services wait at the gate, and no further service is on its way there. If all
 * have passed, the host is no longer late. */
bool late_gate_step(struct late_gate *g);

/* This service takes the version by the rules for puts. */
void late_gate_waive(struct late_gate *g, struct service_entry *e);
/* The host has failed the version with the values up to this revision. */
void late_gate_fail(
    struct late_gate *g, const char *service, const struct finding *why, int64_t revision);
void late_gate_forget_failure(struct late_gate *g);
/* The kinds of the service's keys with a change since the failure, which may correct it. */
unsigned late_gate_corrections(const struct late_gate *g, const struct service_entry *e);

#endif
