/* Chooses the values with which the next round renders the files of a service. It serves
 * services with a rollout or with live keys.
 *
 * Keys are of three kinds (enum input_kind). A change of a shared key needs a canary. Live keys,
 * such as a list of backends, and the own keys of this host need none. Usually a round renders
 * the newest values of all keys. If the whole change fails, or must wait, each kind gets a round
 * of its own, in which the other kinds keep their installed values.
 *
 * Example: /lb/timeout is shared, and waits for its canary. Meanwhile a backend dies. The next
 * round renders the old timeout with the new backends, so the proxy drops the dead backend at
 * once.
 *
 * This file does no I/O. Initialize struct cycle_values with {0}. */
#ifndef DECREE_AGENT_CYCLE_VALUES_H
#define DECREE_AGENT_CYCLE_VALUES_H

#include "cycle_io.h"

/* Owns all references. The sets of kinds are bits of enum input_kind. */
struct cycle_values {
    struct inputs *newest;  /* the values at the last read; NULL if the service keeps no values */
    struct inputs *kept;    /* the values in the installed files; NULL if they are unknown */
    struct inputs *refused; /* `newest` at the last refusal after a swap, or NULL */
    struct rollout_wish wish;
    /* The kinds that still need a round of their own, and the kinds that have had such a round. */
    unsigned to_try, tried;
};

/* `omits` is the set of kinds that keep the values of the present files. A round that omits the
 * shared keys concerns no other host. A round that omits all kinds only deletes live keys. */
static inline bool omits_shared(unsigned omits)
{
    return (omits & INPUT_SHARED) != 0;
}

void cycle_values_deinit(struct cycle_values *v);

/* Returns whether a round can take new values for some kinds of keys, and keep the rest. */
bool cycle_values_can_blend(const struct cycle_values *v, const struct cycle_facts *f);
/* Returns the kinds that differ from the installed files, and that a round could take alone. */
unsigned cycle_values_apart(const struct cycle_values *v, const struct cycle_facts *f);
/* Schedules a separate round for each of these kinds that has not had such a round yet. Returns
 * whether any separate round is pending. */
bool cycle_values_split(struct cycle_values *v, const struct cycle_facts *f, unsigned kinds);
/* Call this after a failed round. If live keys are to blame, it schedules a round for their
 * deletions alone: a bad new backend must not keep dead backends in the files. */
void cycle_values_split_removals(
    struct cycle_values *v, const struct cycle_facts *f, unsigned omits);

/* Call this after v->newest has changed. If *omits is 0 and a separate round is pending, it sets
 * *omits to the kinds that keep their installed values. Returns false if the newest values were
 * refused before and no separate round is pending, so there is nothing to render. */
bool cycle_values_choose(
    struct cycle_values *v, const struct cycle_facts *f, bool retries_refused, unsigned *omits);
/* Returns the values to render: the installed values for the kinds in `omits`, and the newest
 * values for the rest. If `past` is not NULL, it supplies the shared values in place of the
 * newest. The caller must unref the result. */
struct inputs *cycle_values_blend(
    const struct cycle_values *v, unsigned omits, const struct inputs *past);
/* Returns whether `wanted` differs from the installed values only in live keys, if at all. */
bool cycle_values_are_live_only(const struct cycle_values *v, const struct cycle_facts *f,
    const struct inputs *wanted, const struct rollout_change *change);
/* Records that the installed files now have the values `next`, and takes a reference. Returns
 * true if the caller must save them to disk. */
bool cycle_values_keep(struct cycle_values *v, struct inputs *next);

/* Returns whether the canaries of a version have tested each shared key as it is in `wanted`.
 * Returns false if `proof` is NULL, or if the host has taken the version already. */
bool cycle_values_are_proven(
    const struct cycle_values *v, const struct version_proof *proof, const struct inputs *wanted);

#endif
