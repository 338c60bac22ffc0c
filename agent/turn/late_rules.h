/* A late host takes a version after the apply has ended, so no coordinator decides for it. These
 * rules decide instead. They do no I/O, so the simulator runs them too.
 *
 * Example: with a pace of 25% and 20 hosts, late_width returns 1 until a late host has passed,
 * and 5 afterwards. */
#ifndef DECREE_AGENT_LATE_RULES_H
#define DECREE_AGENT_LATE_RULES_H

#include "amount.h"
#include "inputs.h"
#include "participant.h"
#include "version_proof.h"

/* Returns the host's call to itself. Its list of services is empty. */
struct host_call late_call(const struct version_proof *proof, const char *host);
/* Returns FATE_WRITTEN once the host has passed all tests, so that it commits; else FATE_OPEN. */
enum apply_fate late_fate(const struct participant *p);

/* Returns how many late hosts of a group may take the version at a time; SIZE_MAX means all. */
size_t late_width(struct amount pace, size_t n_hosts, bool has_one_passed);

struct service;

/* Returns the values to install with the version: the tested values of shared keys, and the
 * newest values of the rest. The caller must unref them. `written` has the values at the
 * version's revision, or is NULL if the store has compacted them. `current` and `kept` describe
 * the installed files, and may be NULL too. */
struct inputs *late_values(const struct version_proof *proof, const struct service *current,
    const struct inputs *kept, const struct inputs *written, const struct inputs *newest);

#endif
