/* A late host has no coordinator. So it finds its own baseline, and the first late host of a group
 * goes alone, since a returning zone may differ from the version's testers. */
#include "late_rules.h"

#include "scope.h"
#include "service.h"

struct host_call late_call(const struct version_proof *proof, const char *host)
{
    return (struct host_call){.plan = proof->plan,
        .host = host,
        .is_revert = proof->is_revert,
        .is_forced = proof->is_forced,
        .reverts_to = proof->reverts_to,
        .reverts_until = proof->reverts_until,
        .repairs = proof->repairs,
        .role = CALL_FOLLOWER,
        .insists = true,
        /* A forced version reaches all hosts at once, so they must not drain; nor may a single
         * host. */
        .drain = proof->is_forced || proof->n_hosts <= 1 ? DRAIN_STAYS : DRAIN_LEAVES};
}

enum apply_fate late_fate(const struct participant *p)
{
    return p->state == PARTICIPANT_HOLDING ? FATE_WRITTEN : FATE_OPEN;
}

size_t late_width(struct amount pace, size_t n_hosts, bool has_one_passed)
{
    if (!has_one_passed) {
        return 1;
    }
    return pace.n == 0 ? SIZE_MAX : MAX(amount_of(pace, n_hosts), (size_t)1);
}

/* Returns the value of a key that the version was tested with, or NULL if the key is absent. A
 * put since the plan was not tested, so the files keep their value for now. A deletion that the
 * proof does not cover is taken only if the values at the version's revision are known, since it
 * may be newer. */
static const struct input *tested_input(const struct version_proof *proof,
    const struct input_pair *p, bool has_history, bool is_doubted)
{
    const bool has_come_or_gone = p->before == NULL || (p->after == NULL && has_history);

    if (has_come_or_gone && !is_doubted) {
        return p->after;
    }
    if (version_proof_covers(
            proof, input_of(p)->key, p->after != NULL ? p->after->mod_revision : 0)) {
        return p->after;
    }
    return p->before;
}

/* Returns whether a canary may have refused the creation or deletion of this key. Nothing tests
 * a forced version, so it must not bring such a change. Keys that the current definition cannot
 * see are exempt, since the version needs them. */
static bool may_be_refused(
    const struct version_proof *proof, const struct service *current, struct bytes key)
{
    return proof->is_forced && current != NULL &&
        scopes_cover(current->scopes, current->n_scopes, key);
}

struct inputs *late_values(const struct version_proof *proof, const struct service *current,
    const struct inputs *kept, const struct inputs *written, const struct inputs *newest)
{
    const struct inputs *known = written != NULL ? written : newest;
    _cleanup_inputs_ struct inputs *tested = inputs_new(known);

    for (struct input_pair p = {0}; inputs_next(kept, known, &p);) {
        const bool is_doubted = kept != NULL && may_be_refused(proof, current, input_of(&p)->key);
        const struct input *input = tested_input(proof, &p, written != NULL, is_doubted);

        if (input != NULL) {
            inputs_add(tested, *input);
        }
    }
    return inputs_blend(tested, INPUT_SHARED, newest);
}
