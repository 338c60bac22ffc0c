/* A late host has no coordinator. So it finds its own baseline, and the first late host of a group
 * goes alone, since a returning zone may differ from the version's testers. */
#include "late_rules.h"

struct host_call late_call(const struct version_proof *proof, const char *host)
{
    return (struct host_call){.plan = proof->plan,
        .host = host,
        .is_revert = proof->is_revert,
        .is_forced = proof->is_forced,
        .reverts_to = proof->reverts_to,
        .repairs = proof->repairs,
        .role = CALL_FOLLOWER,
        .insists = true};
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

/* A put since the plan was not tested with the version, so the files keep their value for now. Only
 * the history tells the deletions of earlier versions from later deletions. */
static const struct input *tested_input(
    const struct version_proof *proof, const struct input_pair *p, bool has_history)
{
    if (p->before == NULL || (p->after == NULL && has_history)) {
        return p->after;
    }
    if (version_proof_covers(
            proof, p->before->key, p->after != NULL ? p->after->mod_revision : 0)) {
        return p->after;
    }
    return p->before;
}

struct inputs *late_values(const struct version_proof *proof, const struct inputs *kept,
    const struct inputs *written, const struct inputs *newest)
{
    const struct inputs *known = written != NULL ? written : newest;
    _cleanup_inputs_ struct inputs *tested = inputs_new(known);

    for (struct input_pair p = {0}; inputs_next(kept, known, &p);) {
        const struct input *input = tested_input(proof, &p, written != NULL);

        if (input != NULL) {
            inputs_add(tested, *input);
        }
    }
    return inputs_blend(tested, INPUT_SHARED, newest);
}
