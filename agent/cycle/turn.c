/* A round tells its rollout three things: whether this host can judge changes, its verdict if it
 * had a turn, and that it wants no turn now. A failed round with several kinds of keys says nothing
 * yet: each kind gets a round of its own first. */
#include "turn.h"

static bool is_refusal(enum service_state state)
{
    return service_state_has(state, TRAIT_REFUSAL);
}

static unsigned note_health(struct cycle *c, const struct finding *outcome)
{
    const struct attempt *a = &c->attempt;
    enum service_state state = outcome->state;
    bool is_broken = state == SERVICE_DOWN || state == SERVICE_BROKEN ||
        state == SERVICE_WRITE_FAILED || a->stays_down || a->is_unproven ||
        (a->staged.is_first && is_refusal(state));
    /* Without its control, a failed check says nothing about the host. A host with all its files
     * counts as healthy, until the next control. */
    bool is_tested = a->check.has_failed ? a->turn == TURN_GIVEN
                                         : a->files != FILES_PRESENT ||
            (state == SERVICE_OK && (a->staged.needs_reload || c->round.omits == 0));

    if (!is_broken && !is_tested) {
        return 0;
    }
    c->memory.is_broken = is_broken;
    if (is_broken && state != SERVICE_OK && !a->stays_down) {
        finding_set(&c->memory.why_broken, SERVICE_BROKEN, &outcome->reason);
    } else {
        finding_clear(&c->memory.why_broken);
    }
    return NOTICE_HEALTH;
}

static enum rollout_cause cause_of(const struct attempt *a, enum service_state state)
{
    bool is_swapped = a->files != FILES_PRESENT;

    if (state == SERVICE_CHECK_FAILED && !is_swapped) {
        return ROLLOUT_BY_CHECK;
    }
    if (a->stays_down) {
        return ROLLOUT_BY_DEATH;
    }
    return state == SERVICE_RELOAD_FAILED && is_swapped ? ROLLOUT_BY_RELOAD : ROLLOUT_BY_HARM;
}

static struct rollout_verdict verdict_of(
    const struct cycle *c, const struct cycle_facts *f, const struct finding *outcome)
{
    const struct attempt *a = &c->attempt;
    struct rollout_verdict v = {.change = c->round.change};

    if (outcome->state == SERVICE_OK && (a->files != FILES_PRESENT || a->staged.needs_reload) &&
        !a->is_unproven) {
        v.outcome = ROLLOUT_TAKEN;
    } else if (a->health == HEALTH_CANNOT_RELOAD && !a->staged.needs_reload) {
        v.outcome = ROLLOUT_UNSURE;
    } else if (is_refusal(outcome->state) && (!a->staged.is_first || a->health == HEALTH_UP)) {
        _cleanup_free_ char *sentence = reason_sentence(&outcome->reason, f->host);

        v.outcome = ROLLOUT_REFUSED;
        v.cause = cause_of(a, outcome->state);
        /* Other hosts read the reason. */
        v.reason = rollout_reason_make(
            outcome->state, f->hides_causes ? "see decree agent status" : sentence);
    }
    return v;
}

/* The round has failed. Returns whether the shared keys are tried alone next. */
static bool split(struct cycle *c, const struct cycle_facts *f, enum service_state state)
{
    struct cycle_values *v = &c->values;
    unsigned kinds = cycle_values_apart(v, f);
    bool is_hopeless =
        c->attempt.stays_down || state == SERVICE_BROKEN || state == SERVICE_WRITE_FAILED;

    if (c->round.omits == 0 && __builtin_popcount(kinds) > 1) {
        /* A shrunk change is judged again after the live keys. */
        (void)cycle_values_split(
            v, f, is_hopeless || state == SERVICE_SHRUNK ? kinds & INPUT_LIVE : kinds);
    }
    if ((v->to_try & INPUT_SHARED) != 0) {
        return true;
    }
    if (is_refusal(state) && state != SERVICE_CHECK_FAILED && c->round.past == NULL &&
        (kinds | INPUT_LIVE) != INPUT_LIVE && (v->to_try == 0 || c->round.omits != 0)) {
        inputs_replace(&v->refused, inputs_ref(v->newest));
        v->tried |= INPUT_LIVE & ~kinds;
    }
    return false;
}

unsigned turn_end(struct cycle *c, const struct cycle_facts *f, const struct finding *outcome)
{
    const struct cycle_round *r = &c->round;
    struct cycle_values *v = &c->values;
    enum service_state state = outcome->state;
    bool stays_down = c->attempt.stays_down, is_local = omits_shared(r->omits);
    bool has_files =
        state == SERVICE_OK || state == SERVICE_EDITED || (state == SERVICE_DOWN && !stays_down);
    unsigned notices = f->has_rollout ? note_health(c, outcome) : 0;

    if (has_files && r->next != NULL) {
        notices |= (cycle_values_keep(v, r->next) ? NOTICE_SAVE : 0) | (is_local ? 0 : NOTICE_KEEP);
    }
    if (!stays_down &&
        (is_refusal(state) || state == SERVICE_RENDER_ERROR || state == SERVICE_MISSING_KEY)) {
        cycle_values_split_removals(v, f, r->omits);
    }
    if (is_local || (!has_files && state != SERVICE_WAITING && split(c, f, state))) {
        return notices;
    }
    if (c->attempt.turn == TURN_GIVEN && f->has_rollout) {
        c->verdict = verdict_of(c, f, outcome);
        notices |= NOTICE_VERDICT;
    }
    if (has_files && r->past == NULL) {
        v->wish.change.n_keys = 0;
        v->wish.change.has_new_templates = false;
        notices |= r->omits == 0 ? NOTICE_CURRENT : 0;
    }
    c->memory.was_turn_cut = false;
    c->has_files = has_files;
    c->has_values = state != SERVICE_WAITING;
    return notices | (f->has_rollout ? NOTICE_REST : 0);
}
