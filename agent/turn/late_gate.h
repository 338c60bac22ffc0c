/* A host that was away during an apply must take the missed version as a whole (late_host.h), and
 * not service by service. Until then, the late gate holds back the changes of its services; only
 * live keys pass. It also remembers whether the host has failed the version. It has nothing to do
 * with the option --gate.
 *
 * Example: a host boots after an apply has changed nginx and its application. Both services
 * render their new files, and wait at the gate as `queued` until the host gives itself a turn. */
#ifndef DECREE_AGENT_LATE_GATE_H
#define DECREE_AGENT_LATE_GATE_H

#include "late_record.h"
#include "service_set.h"

/* Set the first member, and zero the rest. */
struct late_gate {
    struct service_set *set;
    struct late_record record;
    /* the status of the services that wait because another service has failed */
    struct finding other_failure;
    bool is_saved;
    /* The plan and the state of the last failed turn in an apply. With --max-failures the version
     * is written all the same, and its proof names only the host. */
    int64_t failed_plan;
    enum service_state failed_state;
};

/* Loads the saved record, if there is any. Call this after the services are first configured. */
void late_gate_load(struct late_gate *g);
void late_gate_deinit(struct late_gate *g);

/* Returns the finding that this service shows while it waits for the missed version, or NULL if
 * it need not wait. */
const struct finding *late_gate_of(struct late_gate *g, const struct service_entry *e);
/* Returns whether the service has a change that waits at the gate. */
bool late_gate_has_stopped(struct late_gate *g, const struct service_entry *e);
/* Returns whether services wait at the gate, and all other services have finished their rounds, so
 * that the turn can begin. If no service needs to wait, this records that the host is no longer
 * late. */
bool late_gate_step(struct late_gate *g);

/* Lets this service through the gate. It then takes the version as it would take a put. */
void late_gate_waive(struct late_gate *g, struct service_entry *e);
/* Records that the host has failed the version, with the store's values up to this revision. */
void late_gate_fail(
    struct late_gate *g, const char *service, const struct finding *why, int64_t revision);
/* Notes how the host has failed its turn in this plan. */
void late_gate_note_turn(struct late_gate *g, int64_t plan, const struct finding *why);
void late_gate_forget_failure(struct late_gate *g);
/* Returns the kinds of the service's keys (bits of enum input_kind) that have changed since the
 * failure, and may correct it. */
unsigned late_gate_corrections(const struct late_gate *g, const struct service_entry *e);

#endif
