/* The values that a cycle takes, for a service with a rollout or with live keys. Pure, and a part
 * of the cycle (cycle.h). Begin with {0}. */
#ifndef DECREE_AGENT_CYCLE_VALUES_H
#define DECREE_AGENT_CYCLE_VALUES_H

#include "cycle_io.h"

/* Owns all references. The sets of kinds are bits of enum input_kind. */
struct cycle_values {
    struct inputs *newest;  /* at the last read; NULL for other services */
    struct inputs *kept;    /* of the files; NULL: unknown */
    struct inputs *refused; /* `newest` at the last refusal after a swap, or NULL */
    struct rollout_wish wish;
    /* Kinds that get a cycle of their own, since the whole change waits or has failed. */
    unsigned to_try, tried;
};

/* `omits` is the set of kinds that keep the values of the present files. A cycle that omits the
 * shared keys concerns no other host. A cycle that omits all kinds only deletes live keys. */
static inline bool omits_shared(unsigned omits)
{
    return (omits & INPUT_SHARED) != 0;
}

void cycle_values_deinit(struct cycle_values *v);

/* Can a cycle take some kinds of keys, and keep the rest? */
bool cycle_values_can_blend(const struct cycle_values *v, const struct cycle_facts *f);
/* The kinds that differ from the files, and that a cycle could take alone. */
unsigned cycle_values_apart(const struct cycle_values *v, const struct cycle_facts *f);
/* Asks for a cycle for each of these kinds. Returns false if all have had their cycle. */
bool cycle_values_split(struct cycle_values *v, const struct cycle_facts *f, unsigned kinds);
/* A cycle has failed. If live keys are to blame, their deletions get a cycle: a bad new backend
 * must not keep dead backends in the files. */
void cycle_values_split_removals(
    struct cycle_values *v, const struct cycle_facts *f, unsigned omits);

/* After `newest` has changed. Sets *omits, unless it is set. Returns false if no cycle is needed.
 */
bool cycle_values_choose(
    struct cycle_values *v, const struct cycle_facts *f, bool retries_refused, unsigned *omits);
/* The inputs of a cycle, the caller's. past: earlier shared values, or NULL. */
struct inputs *cycle_values_blend(
    const struct cycle_values *v, unsigned omits, const struct inputs *past);
/* Whether `wanted` differs from the files in live keys at most. */
bool cycle_values_are_live_only(const struct cycle_values *v, const struct cycle_facts *f,
    const struct inputs *wanted, const struct rollout_change *change);
/* The files now have these values. Returns whether this is news for the disk. */
bool cycle_values_keep(struct cycle_values *v, struct inputs *next);

/* Whether the canaries of a version have seen each shared key as it is now.
 * The proof ends when the host has taken the version. proof may be NULL. */
bool cycle_values_are_proven(
    const struct cycle_values *v, const struct version_proof *proof, const struct inputs *wanted);

#endif
