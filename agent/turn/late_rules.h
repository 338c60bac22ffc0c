/* The rules for a host that takes a tested version after its write. Pure. */
#ifndef DECREE_AGENT_LATE_RULES_H
#define DECREE_AGENT_LATE_RULES_H

#include "amount.h"
#include "inputs.h"
#include "participant.h"
#include "version_proof.h"

/* The host's call to itself, without its services. */
struct host_call late_call(const struct version_proof *proof, const char *host);
/* The version counts as written when the host has passed all tests. */
enum apply_fate late_fate(const struct participant *p);

/* So many late hosts of a group take the version at a time; SIZE_MAX: all. */
size_t late_width(struct amount pace, size_t n_hosts, bool has_one_passed);

struct service;

/* The version's values, the caller's. written: the values at its revision. It is NULL if the store
 * has compacted them. current and kept describe the files, and may be NULL too. */
struct inputs *late_values(const struct version_proof *proof, const struct service *current,
    const struct inputs *kept, const struct inputs *written, const struct inputs *newest);

#endif
