/* Decides what the record of tests of a version (version_proof.h) may claim for a group. Pure.
 *
 * The record decides how a host takes the version later. If the record covers the host, it takes
 * the version as a late host (agent/turn). If the plan could not find the host's new files, it
 * takes them in a rollout, as it would take a put (agent/rollout).
 *
 * For example, nginx has passed on web1, and web2 was offline. The record names nginx as tested,
 * and web2 as a host that has not tested it. */
#ifndef DECREE_FLEET_PROOF_RULES_H
#define DECREE_FLEET_PROOF_RULES_H

#include "host_roll.h"
#include "version_proof.h"

/* All is borrowed. */
struct proof_facts {
    const struct host_roll *roll; /* after the last turn */
    struct plan_hosts asked;
    struct host_record *const *records; /* of all hosts, from before the apply */
    size_t n_records;
    const char *group;
    struct texts services; /* all services of the group in the new version */
};

/* Fills `services`, `settled`, `except`, `unfit` and `failed`, with texts in the arena. The caller
 * has set `plan` and is_revert. */
void proof_rules_fill(const struct proof_facts *f, struct arena *memory, struct version_proof *p);
/* Fills `unchanged` from the group's previous record, whose revision is 0 if there is none.
 * `services` has the services that neither get a new definition nor read a written key. */
void proof_rules_inherit(const struct version_proof *previous, struct texts services,
    struct arena *memory, struct version_proof *p);

#endif
