/* A late host has no coordinator, so it tests its own health before the change. The first late host
 * of a group takes the version alone, since the hosts of a returning zone may differ from the hosts
 * that have tested it. */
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

/* Returns the value that the key had when the version was tested, or NULL if the key is absent. A
 * put since the plan is untested, so for now the key keeps its value from the installed files. If
 * the proof does not list a deletion, the key may have been deleted after the version. So the
 * deletion counts only with has_history, when the values at the version's revision are known. */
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

/* Returns whether the creation or deletion of this key may be a put that a canary has refused. A
 * forced rollback is not tested, so it must not bring this change along. Keys that the installed
 * definition does not read are exempt, since the new definition needs them. */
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
