/* Changed files wait for the turn of this host in their rollout, or for a whole version. */
#include <inttypes.h>

#include "log.h"
#include "round_phases.h"

static bool needs_local_round(const struct round_step *s)
{
    const struct staged *staged = &s->c->attempt.staged;

    if (staged->needs_reload || staged->is_first || staged->needs_repair) {
        return true;
    }
    return s->c->round.retries_refused || s->facts->uses_lookups;
}

static void wait_for_news(struct round_step *s)
{
    if (s->c->news.is_dirty) {
        round_wait_quiet(s);
    } else {
        round_set_timer(s, round_again_ms(s));
    }
}

/* Waits for a missed version; only live keys pass meanwhile. The host reports no values to the
 * rollout, so it neither competes for a turn nor delays other hosts. */
static void await_version(struct round_step *s)
{
    struct cycle *c = s->c;
    const struct finding *why = s->facts->awaits_version;
    const unsigned kinds =
        needs_local_round(s) ? INPUT_LIVE : cycle_values_apart(&c->values, s->facts) & INPUT_LIVE;

    round_move(s, CYCLE_ASKING, WORK_NONE);
    c->has_values = false;
    c->round.is_held = why->state != SERVICE_QUEUED;
    c->status.tried_revision = c->round.is_held ? c->revision : 0;
    c->status.waits_for.text[0] = '\0';
    s->action.notices |= s->facts->has_rollout ? NOTICE_REST : 0;
    round_show(s, why->state, &why->reason);
    if (cycle_values_split(&c->values, s->facts, kinds)) {
        round_begin_again(s);
    } else {
        wait_for_news(s);
    }
}

/* Returns whether the agent has just started with a saved refusal of other files. The restart
 * may have brought other commands, so the change deserves a new try. */
static bool has_outdated_refusal(const struct cycle *c)
{
    const struct staged *staged = &c->attempt.staged;

    return c->status.whole.state == SERVICE_WAITING && staged->has_refusal && !staged->is_refused;
}

static void ask(struct round_step *s)
{
    struct cycle *c = s->c;
    const struct staged *staged = &c->attempt.staged;
    struct rollout_wish *wish = &c->values.wish;

    wish->files_revision =
        c->values.kept != NULL ? c->values.kept->version.revision : staged->revision;
    wish->is_first = staged->is_first && !s->facts->has_kept_templates;
    wish->is_owed = staged->needs_reload;
    wish->is_shrunk = staged->is_shrunk;
    wish->is_proven = cycle_values_are_proven(&c->values, s->facts->proof, c->round.wanted);
    wish->is_tested_version = s->facts->proof != NULL;
    /* If this host is a newcomer, no canary has tested its combination of groups. It still trusts
     * the record of tests if it has no files yet, since it has nothing to lose. */
    wish->is_proven = wish->is_proven && (wish->is_first || !s->facts->proof->is_newcomer);
    wish->is_revert = wish->is_proven && s->facts->proof->is_revert;
    wish->defined_at = s->facts->defined_at;
    wish->versioned_at = s->facts->last_version != NULL
        ? version_proof_changed_at(s->facts->last_version, s->facts->service)
        : 0;
    wish->insists = c->round.retries_refused || has_outdated_refusal(c);
    finding_set(&c->round.shrunk, SERVICE_SHRUNK, &s->event->reason);
    round_move(s, CYCLE_ASKING, WORK_NONE);
    s->action.notices |= NOTICE_ASK;
    wait_for_news(s);
}

void round_after_comparison(struct round_step *s)
{
    struct cycle *c = s->c;
    const bool may_wait = c->stop == STOP_NONE && c->halt == HALT_NONE;

    c->status.awaits_version = s->facts->awaits_version != NULL;
    if (may_wait && c->status.awaits_version) {
        await_version(s);
    } else if (may_wait && s->facts->has_rollout) {
        ask(s);
    } else {
        round_begin_again(s);
    }
}

void round_stage_in_turn(struct round_step *s)
{
    s->c->round.is_guarded = false; /* the rollout has already considered wish.is_shrunk */
    round_stage(s, false);
}

/* Returns whether the pending reload of the installed files must run before the change. Without
 * verify, only the reload shows whether the service is still down. With verify, a canary needs the
 * reload if its agent crashed during its turn, since its service may run untested files. */
static bool must_reload_present_files(const struct round_step *s)
{
    const enum rollout_role role = s->facts->has_verify ? ROLE_CANARY : ROLE_UNJUDGED;

    return s->c->attempt.staged.needs_reload && s->event->role == role;
}

void round_on_go(struct round_step *s)
{
    struct cycle *c = s->c;
    struct attempt *a = &c->attempt;
    enum service_state shown = c->status.whole.state;
    bool is_staged = a->turn == TURN_CLAIMED;

    if (!is_staged && must_reload_present_files(s) &&
        cycle_values_split(&c->values, s->facts, INPUT_LIVE)) {
        c->memory.was_turn_cut = s->event->role == ROLE_CANARY && a->staged.was_taken;
        round_begin_again(s);
        return;
    }
    if (shown == SERVICE_QUEUED || shown == SERVICE_HELD) {
        c->status.waits_for.text[0] = '\0';
        round_show(
            s, SERVICE_QUEUED, &(struct reason){.cause = "next in line, and preparing its reload"});
    }
    a->turn = TURN_GIVEN;
    a->role = s->event->role;
    if (!is_staged) {
        round_stage_in_turn(s);
    }
}

void round_on_past(struct round_step *s)
{
    struct cycle *c = s->c;
    unsigned omits = c->round.omits;

    c->news.retries_refused = c->news.retries_refused || c->round.retries_refused;
    round_release(s);
    c->round.omits = omits;
    c->round.past = inputs_ref(s->event->past);
    c->attempt.turn = TURN_GIVEN;
    round_render(s);
}

/* After a restart of the agent, only the rollout's record knows that this host has refused the
 * change. Shows the refusal, and returns whether the text describes a refusal. */
static bool show_own_refusal(struct round_step *s, const char *refusal)
{
    _cleanup_arena_ struct arena memory = {0};
    const char *sentence;
    enum service_state state = rollout_reason_split(refusal, &sentence);

    if (service_state_has(state, TRAIT_REFUSAL) && s->c->status.whole.state != state) {
        struct reason reason = reason_of_sentence(&memory, sentence);

        round_show(s, state, &reason);
    }
    return service_state_has(state, TRAIT_REFUSAL);
}

/* Returns whether the status shows a refusal in place of the wait. A new host keeps its failure
 * in the status while it is queued, since it has no working files. */
static bool shows_refusal(struct round_step *s, const struct rollout_wait *wait)
{
    if (wait->own_refusal != NULL && show_own_refusal(s, wait->own_refusal)) {
        return true;
    }
    if (s->c->values.kept != NULL || wait->action == ROLLOUT_WAIT_HELD) {
        return false;
    }
    return service_state_has(s->c->status.whole.state, TRAIT_REFUSAL);
}

static void show_wait(struct round_step *s, const struct rollout_wait *wait)
{
    struct cycle *c = s->c;
    bool holds_live = s->facts->has_live_keys && c->values.kept != NULL &&
        !cycle_values_can_blend(&c->values, s->facts);
    _cleanup_(finding_clear) struct finding own = {0};
    const struct finding *f = &own;

    if (wait->action == ROLLOUT_WAIT_CONSENT) {
        f = &c->round.shrunk;
    } else if (shows_refusal(s, wait)) {
        return;
    } else if (finding_is_set(&c->memory.why_broken)) {
        f = &c->memory.why_broken;
    } else {
        finding_setf(&own, wait->action == ROLLOUT_WAIT_HELD ? SERVICE_HELD : SERVICE_QUEUED, NULL,
            "%s%s", holds_live ? "live keys wait too; " : "", wait->why);
    }
    if (!finding_has_cause(&c->status.whole, f->reason.cause)) {
        log_info("the %s is %s: %s service=%s rev=%" PRId64,
            f->state == SERVICE_BROKEN ? "host" : "change", service_state_name(f->state),
            f->reason.cause, s->facts->service, c->revision);
        c->status.waits_for = rollout_text_of(bytes_str(wait->host));
        round_show(s, f->state, &f->reason);
    }
}

/* While shared keys wait for their turn, live keys get a round of their own at once. Own keys
 * and repairs of the installed files get such a round when the wait is long enough to be
 * reported. */
void round_on_wait(struct round_step *s)
{
    struct cycle *c = s->c;
    const struct rollout_wait *wait = s->event->wait;
    unsigned kinds = cycle_values_apart(&c->values, s->facts) &
        (wait != NULL ? INPUT_LIVE | INPUT_OWN : INPUT_LIVE);
    bool is_held =
        wait != NULL && (wait->action == ROLLOUT_WAIT_HELD || wait->action == ROLLOUT_WAIT_CONSENT);

    s->action.notices |= is_held != c->round.is_held ? NOTICE_STATUS : 0;
    c->round.is_held = is_held;
    if (wait != NULL) {
        if (needs_local_round(s)) {
            kinds |= INPUT_LIVE;
        }
        if (kinds == 0 && finding_is_set(&c->status.local)) {
            /* The failed live or own keys have their installed values again, so clear their
             * failure. */
            finding_clear(&c->status.local);
            s->action.notices |= NOTICE_STATUS;
        }
        show_wait(s, wait);
    }
    if (c->quiet_deadline_ms == 0 &&
        (cycle_values_split(&c->values, s->facts, kinds) || c->news.is_dirty)) {
        round_begin_again(s);
    }
}
