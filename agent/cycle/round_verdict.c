/* A round tells its rollout three things: whether this host can judge changes, its verdict if it
 * had a turn, and that it wants no turn now. A failed round with several kinds of keys gives no
 * verdict yet: each kind first gets a round of its own, to find the kind at fault. */
#include "round_verdict.h"

static bool is_refusal(enum service_state state)
{
    return service_state_has(state, TRAIT_REFUSAL);
}

static bool is_fault_of_host(enum service_state state)
{
    return state == SERVICE_BROKEN || state == SERVICE_WRITE_FAILED;
}

static bool is_fault_of_values(enum service_state state)
{
    return is_refusal(state) || state == SERVICE_RENDER_ERROR || state == SERVICE_MISSING_KEY;
}

static bool cannot_judge_changes(const struct attempt *a, enum service_state state)
{
    if (state == SERVICE_DOWN || is_fault_of_host(state)) {
        return true;
    }
    if (a->stays_down || a->is_unproven) {
        return true;
    }
    return a->staged.is_first && is_refusal(state);
}

static bool has_tested_host(const struct cycle *c, enum service_state state)
{
    const struct attempt *a = &c->attempt;

    /* A failed check says something about the host only if it was repeated with the previous
     * files, which happens only in the host's turn. */
    if (a->check.has_failed) {
        return a->turn == TURN_GIVEN;
    }
    if (a->files != FILES_PRESENT) {
        return true;
    }
    /* A successful round without a write still counts as a sign of health if it reloaded, or if
     * it covered all keys. */
    return state == SERVICE_OK && (a->staged.needs_reload || c->round.omits == 0);
}

static unsigned note_health(struct cycle *c, const struct finding *outcome)
{
    const struct attempt *a = &c->attempt;
    enum service_state state = outcome->state;
    bool is_broken = cannot_judge_changes(a, state);

    if (!is_broken && !has_tested_host(c, state)) {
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

static bool has_loaded_files(const struct attempt *a)
{
    return !a->is_unproven && (a->files != FILES_PRESENT || a->staged.needs_reload);
}

static bool refuses_change(const struct attempt *a, enum service_state state)
{
    if (!is_refusal(state) || attempt_check_fails_anyway(a)) {
        return false;
    }
    return !a->staged.is_first || a->health == HEALTH_UP;
}

static struct rollout_verdict verdict_of(
    const struct cycle *c, const struct cycle_facts *f, const struct finding *outcome)
{
    const struct attempt *a = &c->attempt;
    struct rollout_verdict v = {.change = c->round.change};

    if (outcome->state == SERVICE_OK && has_loaded_files(a)) {
        v.outcome = ROLLOUT_TAKEN;
    } else if (a->health == HEALTH_CANNOT_RELOAD && !a->staged.needs_reload) {
        v.outcome = ROLLOUT_UNSURE;
    } else if (refuses_change(a, outcome->state)) {
        _cleanup_free_ char *sentence = reason_sentence(&outcome->reason, f->host);

        v.outcome = ROLLOUT_REFUSED;
        v.cause = cause_of(a, outcome->state);
        /* Other hosts read the reason. */
        v.reason = rollout_reason_make(
            outcome->state, f->hides_causes ? "see decree agent status" : sentence);
    }
    return v;
}

/* Returns whether to remember the refused values, so that they are not tried again. A failed
 * check is not remembered: repeating a check is harmless, but repeating a reload is not. */
static bool must_remember_refusal(const struct cycle *c, enum service_state state, unsigned kinds)
{
    if (!is_refusal(state) || state == SERVICE_CHECK_FAILED) {
        return false;
    }
    if (c->round.past != NULL || (kinds | INPUT_LIVE) == INPUT_LIVE) {
        return false;
    }
    return c->values.to_try == 0 || c->round.omits != 0;
}

/* After a failed round, schedules a separate round for each kind of changed keys, to find the
 * kind at fault. Returns whether the shared keys are tried alone next. */
static bool split(struct cycle *c, const struct cycle_facts *f, enum service_state state)
{
    struct cycle_values *v = &c->values;
    unsigned kinds = cycle_values_apart(v, f);
    bool is_hopeless = c->attempt.stays_down || is_fault_of_host(state);

    if (c->round.omits == 0 && __builtin_popcount(kinds) > 1) {
        /* If the host is at fault, or the shrink guard has stopped the change, only the live
         * keys get a round. The whole change is judged again afterwards. */
        (void)cycle_values_split(
            v, f, is_hopeless || state == SERVICE_SHRUNK ? kinds & INPUT_LIVE : kinds);
    }
    if ((v->to_try & INPUT_SHARED) != 0) {
        return true;
    }
    if (must_remember_refusal(c, state, kinds)) {
        inputs_replace(&v->refused, inputs_ref(v->newest));
        v->tried |= INPUT_LIVE & ~kinds;
    }
    return false;
}

static bool keeps_new_files(const struct attempt *a, enum service_state state)
{
    if (state == SERVICE_DOWN) {
        return !a->stays_down;
    }
    return state == SERVICE_OK || state == SERVICE_EDITED;
}

unsigned round_conclude(struct cycle *c, const struct cycle_facts *f, const struct finding *outcome)
{
    const struct cycle_round *r = &c->round;
    struct cycle_values *v = &c->values;
    enum service_state state = outcome->state;
    bool stays_down = c->attempt.stays_down, is_local = omits_shared(r->omits);
    bool has_files = keeps_new_files(&c->attempt, state);
    bool has_failed = !has_files && state != SERVICE_WAITING;
    unsigned notices = f->has_rollout ? note_health(c, outcome) : 0;

    if (has_files && r->next != NULL) {
        notices |= cycle_values_keep(v, r->next) ? NOTICE_SAVE : 0;
        notices |= is_local ? 0 : NOTICE_KEEP;
    }
    if (!stays_down && is_fault_of_values(state)) {
        cycle_values_split_removals(v, f, r->omits);
    }
    if (is_local || (has_failed && split(c, f, state))) {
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
