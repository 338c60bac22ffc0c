/* The transitions between the rounds of a service. cycle_step has the events, and the table below
 * has the legal moves. attempt.c takes staged files to their verdict, turn.c tells the rollout, and
 * cycle_values.c chooses the values. The log is the only other output. */
#include "cycle.h"

#include <inttypes.h>

#include "log.h"
#include "turn.h"

enum {
    LOOKUPS_MS = 30 * 1000, /* between two lookups of the host names in templates */
    PATHS_MS = 2000,        /* between two looks at the files that templates read */
};

static const struct backoff retries = {1000, 5 * 60 * 1000};

#define TO(state) (1U << CYCLE_##state)

/* Each round ends in IDLE, and may move on from there at once. Each state may also stop. */
static const struct {
    const char *name;
    unsigned moves;
} states[] = {
    [CYCLE_IDLE] = {"idle", TO(BACKOFF) | TO(QUIET) | TO(READING) | TO(ATTEMPTING)},
    [CYCLE_BACKOFF] = {"backoff", TO(QUIET) | TO(READING) | TO(ATTEMPTING)},
    [CYCLE_QUIET] = {"quiet", TO(READING) | TO(ATTEMPTING)},
    [CYCLE_READING] = {"reading", TO(RENDERING) | TO(READING) | TO(IDLE)},
    [CYCLE_RENDERING] = {"rendering", TO(STAGING) | TO(RENDERING) | TO(READING) | TO(IDLE)},
    [CYCLE_STAGING] = {"staging", TO(READING) | TO(ASKING) | TO(ATTEMPTING) | TO(IDLE)},
    [CYCLE_ASKING] = {"asking", TO(STAGING) | TO(RENDERING) | TO(READING)},
    [CYCLE_ATTEMPTING] = {"attempting", TO(READING) | TO(IDLE)},
    [CYCLE_STOPPED] = {"stopped", 0},
};
_Static_assert(ARRAY_SIZE(states) == CYCLE_STOPPED + 1, "each state has a row");

struct step {
    struct cycle *c;
    const struct cycle_facts *facts;
    const struct cycle_event *event;
    struct cycle_action action;
};

static void move(struct step *s, enum cycle_state to, enum cycle_work work)
{
    struct cycle *c = s->c;

    decree_assert(c->state != CYCLE_STOPPED);
    decree_assert(to == CYCLE_STOPPED || (states[c->state].moves >> to & 1) != 0);
    log_debug("state=%s service=%s rev=%" PRId64, states[to].name, s->facts->service, c->revision);
    c->state = to;
    c->deadline_ms = 0;
    s->action.work = work;
}

static void set_timer(struct step *s, uint64_t ms)
{
    s->c->deadline_ms = ms != 0 ? s->facts->now_ms + ms : 0;
}

static void show(struct step *s, enum service_state state, const struct reason *reason)
{
    finding_set(&s->c->status.whole, state, reason);
    s->action.notices |= NOTICE_STATUS;
}

static void tell_monitor(
    struct step *s, void (*tell)(struct monitor *m, const struct monitor_facts *f))
{
    const struct monitor_facts f = cycle_monitor_facts(s->c, s->facts);

    tell(&s->c->monitor, &f);
}

/* ---- the beginning of a round ---- */

static void release(struct step *s)
{
    cycle_release_round(s->c);
    s->action.notices |= NOTICE_RELEASE;
}

static void stop(struct step *s)
{
    release(s);
    move(s, CYCLE_STOPPED, WORK_END);
}

static void begin(struct step *s)
{
    s->c->quiet_deadline_ms = 0;
    s->action.notices |= NOTICE_BEGIN;
    if (s->facts->is_redefined && s->c->monitor.due_ms != 0) {
        tell_monitor(s, monitor_hurry);
    }
    move(s, CYCLE_READING, WORK_READ);
}

/* Gives the rendered files up. The next round inherits the operator's request. */
static void begin_again(struct step *s)
{
    struct cycle *c = s->c;

    c->news.retries_refused = c->news.retries_refused || c->round.retries_refused;
    c->news.has_other = c->news.has_other || !c->round.is_live_only;
    if (c->attempt.check.is_obsolete && !omits_shared(c->round.omits) && s->facts->has_live_keys &&
        cycle_values_apart(&c->values, s->facts) != 0) {
        (void)cycle_values_split(&c->values, s->facts, INPUT_LIVE);
    }
    if (c->stop != STOP_NONE) {
        stop(s);
    } else {
        release(s);
        begin(s);
    }
}

/* Waits until changes have been quiet for quiet_min, or until quiet_max is over, and until a
 * restart may begin. An asking host spends this time beside its wait, so it follows an acceptance
 * at once. */
static void wait_quiet(struct step *s)
{
    struct cycle *c = s->c;
    const struct cycle_facts *f = s->facts;
    uint64_t ms;

    if (c->state != CYCLE_QUIET && c->state != CYCLE_ASKING) {
        move(s, CYCLE_QUIET, WORK_NONE);
    }
    if (c->quiet_deadline_ms == 0) {
        c->quiet_deadline_ms = f->now_ms + f->quiet_max_ms;
    }
    ms = c->quiet_deadline_ms > f->now_ms ? MIN(f->quiet_min_ms, c->quiet_deadline_ms - f->now_ms)
                                          : 0;
    ms = MAX(ms, attempt_restart_wait_ms(&c->memory, f));
    if (ms != 0) {
        set_timer(s, ms);
    } else if (c->state == CYCLE_ASKING && c->status.awaits_version) {
        begin_again(s);
    } else if (c->state == CYCLE_ASKING) { /* its wish gets an answer first, or it might get none */
        c->quiet_deadline_ms = 0;
        s->action.notices |= NOTICE_NUDGE;
    } else {
        begin(s);
    }
}

/* ---- the end of a round ---- */

/* The time until the next round without news; 0: none. */
static uint64_t again_ms(struct step *s)
{
    struct cycle *c = s->c;
    uint64_t ms =
        c->failures > 0 ? attempt_backoff_ms(&c->memory, &retries, c->failures) : UINT64_MAX;

    if (s->facts->uses_lookups && !s->facts->is_once) {
        ms = MIN(ms, (uint64_t)LOOKUPS_MS);
    }
    if (s->facts->reads_paths && c->failures == 0 && !s->facts->is_once) {
        ms = MIN(ms, (uint64_t)PATHS_MS);
    }
    return ms != UINT64_MAX ? ms : 0;
}

static void idle(struct step *s)
{
    if (s->c->failures > 0) {
        move(s, CYCLE_BACKOFF, WORK_NONE);
    }
    set_timer(s, again_ms(s));
    s->action.notices |= s->c->status.whole.state != SERVICE_OK ? NOTICE_STATUS : 0; /* settled */
}

/* A round for some of the keys shows only its failure: the rest of the change still waits. */
static void show_outcome(struct step *s, const struct finding *outcome)
{
    struct cycle *c = s->c;
    unsigned omits = c->round.omits;

    if (omits == INPUT_ALL) {
        return; /* the failure of the other live keys stands */
    }
    if (omits_shared(omits) && outcome->state != SERVICE_OK) {
        finding_set(&c->status.local, outcome->state, &outcome->reason);
    } else if (omits_shared(omits)) {
        finding_clear(&c->status.local);
    } else if (omits == 0 || outcome->state != SERVICE_OK) {
        finding_clear(&c->status.local);
        c->status.awaits_version = false;
        c->status.tried_revision = s->facts->is_redefined ? 0 : c->revision;
        show(s, outcome->state, &outcome->reason);
    }
    s->action.notices |= NOTICE_STATUS;
}

/* Shows the outcome, and goes on with the next round if there is a reason. */
static void end_round(struct step *s, const struct finding *outcome)
{
    struct cycle *c = s->c;
    bool was_partial = c->round.omits != 0 || c->round.past != NULL;

    show_outcome(s, outcome);
    if (c->monitor.due_ms == 0 && service_state_has(outcome->state, TRAIT_WORKS)) {
        tell_monitor(s, monitor_hurry);
    }
    if (c->stop != STOP_NONE) {
        stop(s);
        return;
    }
    release(s);
    move(s, CYCLE_IDLE, WORK_NONE);
    tell_monitor(s, monitor_review);
    if (s->facts->policy.is_single && c->halt == HALT_NONE) {
        c->halt = HALT_AFTER_ROUND;
    }
    if (c->values.to_try == 0 && (c->news.is_dirty || s->facts->is_redefined)) {
        c->failures = 0;
        wait_quiet(s);
    } else if (c->values.to_try != 0 || was_partial) {
        begin(s);
    } else {
        idle(s);
    }
}

/* The outcome stays until something changes. */
static void rest(struct step *s, const struct finding *outcome)
{
    s->c->failures = s->c->round.omits == 0 ? 0 : s->c->failures;
    end_round(s, outcome);
}

static void fail(struct step *s, const struct finding *outcome, const char *summary)
{
    struct cycle *c = s->c;
    _cleanup_free_ char *sentence = reason_sentence(&outcome->reason, NULL);

    c->failures++;
    log_warn("%s: %s service=%s rev=%" PRId64 " retry_ms=%" PRIu64, summary, sentence,
        s->facts->service, c->revision, again_ms(s));
    s->action.notices |= turn_end(c, s->facts, outcome);
    end_round(s, outcome);
}

static void succeed(struct step *s)
{
    struct cycle *c = s->c;
    const struct finding *leftover = s->facts->leftover;

    s->action.notices |= turn_end(c, s->facts, &(struct finding){.state = SERVICE_OK});
    if (c->round.omits == 0) {
        c->status.rendered_revision = c->revision;
        c->status.is_redefined = s->facts->is_redefined;
    }
    if (leftover->state == SERVICE_PARTIAL) {
        log_warn(
            "%s service=%s rev=%" PRId64, leftover->reason.cause, s->facts->service, c->revision);
    }
    rest(s, leftover);
}

/* ---- reading and rendering ---- */

static void render(struct step *s)
{
    struct cycle *c = s->c;
    struct cycle_round *r = &c->round;

    inputs_replace(&r->wanted,
        c->values.newest != NULL ? cycle_values_blend(&c->values, r->omits, r->past) : NULL);
    move(s, CYCLE_RENDERING, WORK_RENDER);
    s->action.wanted = r->wanted;
    s->action.is_local = omits_shared(r->omits);
}

/* The next news wake the service. Its state stays. */
static void wait_for_values(struct step *s)
{
    struct cycle *c = s->c;

    release(s);
    s->action.notices |= turn_end(c, s->facts, &(struct finding){.state = SERVICE_WAITING});
    move(s, CYCLE_IDLE, WORK_NONE);
    set_timer(s, s->event->read.again_ms);
}

/* The state of a paused service lets the rechecks run, also after a start of the agent. */
static void show_pause(struct step *s)
{
    if (s->facts->is_paused == (s->c->status.whole.state == SERVICE_PAUSED)) {
        return;
    }
    show(s, s->facts->is_paused ? SERVICE_PAUSED : SERVICE_WAITING, NULL);
    tell_monitor(s, monitor_hurry);
}

static void after_read(struct step *s)
{
    struct cycle *c = s->c;
    struct cycle_values *v = &c->values;
    const struct cycle_event *e = s->event;
    const bool has_values = e->ok && c->halt == HALT_NONE;

    show_pause(s);
    c->lacks_values = !has_values;
    v->tried = c->news.is_dirty && has_values ? 0 : v->tried;
    if (c->news.is_dirty) { /* only a guess; kept values know better */
        c->round.is_live_only = !c->news.has_other;
    }
    c->news.is_dirty = false;
    if (!has_values) {
        wait_for_values(s);
        return;
    }
    c->news.has_other = false;
    c->revision = e->read.revision;
    inputs_replace(&v->newest, inputs_ref(e->read.newest));
    if (v->newest == NULL ||
        cycle_values_choose(v, s->facts, c->news.retries_refused, &c->round.omits)) {
        render(s);
        return;
    }
    c->has_values = true;
    s->action.notices |= s->facts->has_rollout ? NOTICE_REST : 0;
    move(s, CYCLE_IDLE, WORK_NONE);
    idle(s);
}

static void stage(struct step *s, bool needs_turn)
{
    struct cycle *c = s->c;
    struct cycle_round *r = &c->round;

    move(s, CYCLE_STAGING, WORK_STAGE);
    s->action.needs_turn = needs_turn;
    s->action.is_guarded = r->is_guarded;
    s->action.is_look = r->is_look = c->news.is_look;
    s->action.retries_refused = r->retries_refused = r->retries_refused || c->news.retries_refused;
    c->news.retries_refused = r->retries_refused && omits_shared(r->omits);
    c->news.is_look = false;
}

static void take_change(struct step *s)
{
    struct cycle *c = s->c;
    struct cycle_round *r = &c->round;
    bool is_local = omits_shared(r->omits);

    c->revision = MAX(r->wanted->version.revision, INT64_C(1));
    if (!s->event->ok) { /* any shared key may be to blame */
        r->change =
            (struct rollout_change){.version = r->wanted->version, .has_new_templates = true};
    } else if (is_local) {
        r->next = inputs_ref(r->wanted);
    } else {
        r->next = inputs_ref(s->event->render.next);
        r->change = *s->event->render.change;
    }
    if (!is_local && r->past == NULL) {
        c->values.wish.change = r->change;
    }
    r->is_live_only = cycle_values_are_live_only(&c->values, s->facts, r->wanted, &r->change);
    r->is_guarded = r->is_guarded && !r->is_live_only;
}

/* A version may change only the values of this host. */
static bool needs_turn(const struct step *s)
{
    const struct cycle_round *r = &s->c->round;

    if (r->past != NULL) {
        return false;
    }
    if (s->facts->has_rollout && !rollout_change_is_empty(&r->change)) {
        return true;
    }
    return s->facts->awaits_version != NULL && !omits_shared(r->omits) && !r->is_live_only;
}

static void after_render(struct step *s)
{
    struct cycle *c = s->c;
    struct cycle_round *r = &c->round;
    const struct cycle_event *e = s->event;

    /* The guard does not count live keys, and never judges values that the cohort has accepted. */
    r->is_guarded = r->past == NULL && (!s->facts->has_live_keys || c->values.kept != NULL);
    if (r->wanted != NULL) {
        take_change(s);
    }
    if (!e->ok) {
        fail(s, &(struct finding){.state = e->failure, .reason = e->reason},
            e->failure == SERVICE_WAITING ? "touched nothing" : "cannot render, touched nothing");
    } else if (e->render.is_shown) {
        rest(s, &(struct finding){.state = SERVICE_OK});
    } else {
        stage(s, needs_turn(s));
    }
}

/* ---- the attempt ---- */

static struct attempt_step attempt_step_of(struct step *s)
{
    s->c->attempt.stop = s->c->stop;
    s->c->attempt.is_interrupted = s->c->halt == HALT_AT_ONCE;
    return (struct attempt_step){&s->c->attempt, &s->c->memory, &s->c->monitor, s->facts, s->event,
        &s->action, s->c->revision};
}

static void after_attempt_step(struct step *s)
{
    struct cycle *c = s->c;
    struct attempt *a = &c->attempt;

    if (finding_is_set(&a->progress) && (s->action.notices & NOTICE_STATUS) != 0) {
        show(s, a->progress.state, &a->progress.reason);
    }
    if (a->files != FILES_PRESENT || a->is_told) {
        tell_monitor(s, monitor_hurry);
    }
    if (a->state != ATTEMPT_DONE) {
        return;
    }
    c->last_refusal = finding_is_set(&a->failure) ? a->failure.state : c->last_refusal;
    switch (a->end) {
    case END_TAKEN:
        succeed(s);
        break;
    case END_REFUSED:
        s->action.notices |= turn_end(c, s->facts, &a->failure);
        rest(s, &a->failure);
        break;
    case END_FAILED:
        fail(s, &a->failure, a->summary);
        break;
    case END_AGAIN:
        c->values.tried = a->files != FILES_PRESENT ? 0 : c->values.tried;
        begin_again(s);
        break;
    case END_STOPPED:
        stop(s);
        break;
    }
}

static void start_attempt(struct step *s)
{
    struct cycle *c = s->c;
    struct attempt *a = &c->attempt;
    struct attempt_step step = attempt_step_of(s);

    /* New templates may bring new paths to a service that runs. */
    a->is_unstarted =
        a->staged.is_first && (c->values.kept == NULL || !c->round.change.has_new_templates);
    a->is_newcomer = a->staged.is_first || c->values.kept == NULL;
    a->is_live_only = c->round.is_live_only;
    a->follows_cycle = c->values.tried != 0;
    move(s, CYCLE_ATTEMPTING, WORK_NONE);
    attempt_start(&step);
    after_attempt_step(s);
}

/* ---- the turn ---- */

static bool needs_local_round(const struct step *s)
{
    const struct staged *staged = &s->c->attempt.staged;

    if (staged->is_owed || staged->is_first || staged->needs_repair) {
        return true;
    }
    return s->c->round.retries_refused || s->facts->uses_lookups;
}

static void wait_for_news(struct step *s)
{
    if (s->c->news.is_dirty) {
        wait_quiet(s);
    } else {
        set_timer(s, again_ms(s));
    }
}

/* The rollout hears of no values, so this host neither competes nor holds other hosts back. */
static void await_version(struct step *s)
{
    struct cycle *c = s->c;
    const struct finding *why = s->facts->awaits_version;
    const unsigned kinds =
        needs_local_round(s) ? INPUT_LIVE : cycle_values_apart(&c->values, s->facts) & INPUT_LIVE;

    move(s, CYCLE_ASKING, WORK_NONE);
    c->has_values = false;
    c->round.is_held = why->state != SERVICE_QUEUED;
    c->status.tried_revision = c->round.is_held ? c->revision : 0;
    c->status.waits_for.text[0] = '\0';
    s->action.notices |= s->facts->has_rollout ? NOTICE_REST : 0;
    show(s, why->state, &why->reason);
    if (cycle_values_split(&c->values, s->facts, kinds)) {
        begin_again(s);
    } else {
        wait_for_news(s);
    }
}

static void ask(struct step *s)
{
    struct cycle *c = s->c;
    const struct staged *staged = &c->attempt.staged;
    struct rollout_wish *wish = &c->values.wish;

    wish->files_revision =
        c->values.kept != NULL ? c->values.kept->version.revision : staged->revision;
    wish->is_first = staged->is_first && !s->facts->has_kept_templates;
    wish->is_owed = staged->is_owed;
    wish->is_shrunk = staged->is_shrunk;
    wish->is_proven = cycle_values_are_proven(&c->values, s->facts->proof, c->round.wanted);
    /* No canary has seen the groups of a newcomer, but without files it has nothing to lose. */
    wish->is_proven = wish->is_proven && (wish->is_first || !s->facts->proof->is_newcomer);
    wish->is_revert = wish->is_proven && s->facts->proof->is_revert;
    wish->defined_at = s->facts->defined_at;
    /* A restart may have brought other commands. */
    wish->insists = c->round.retries_refused ||
        (c->status.whole.state == SERVICE_WAITING && staged->has_refusal && !staged->is_refused);
    finding_set(&c->round.shrunk, SERVICE_SHRUNK, &s->event->reason);
    move(s, CYCLE_ASKING, WORK_NONE);
    s->action.notices |= NOTICE_ASK;
    wait_for_news(s);
}

static void after_comparison(struct step *s)
{
    struct cycle *c = s->c;

    c->status.awaits_version = s->facts->awaits_version != NULL;
    if (c->stop != STOP_NONE || c->halt != HALT_NONE) {
        begin_again(s);
    } else if (c->status.awaits_version) {
        await_version(s);
    } else if (s->facts->has_rollout) {
        ask(s);
    } else {
        begin_again(s);
    }
}

static void stage_in_turn(struct step *s)
{
    s->c->round.is_guarded = false; /* the rules have heard of it */
    stage(s, false);
}

static void on_go(struct step *s)
{
    struct cycle *c = s->c;
    struct attempt *a = &c->attempt;
    enum service_state shown = c->status.whole.state;
    bool is_staged = a->turn == TURN_CLAIMED;

    /* Without verify, only a reload of the present files shows that the service is still down.
     * After a crash in its turn, a canary needs this reload too: its service runs untested files.
     */
    if (!is_staged && s->event->role == (s->facts->has_verify ? ROLE_CANARY : ROLE_UNJUDGED) &&
        a->staged.is_owed && cycle_values_split(&c->values, s->facts, INPUT_LIVE)) {
        c->memory.was_turn_cut = s->event->role == ROLE_CANARY && a->staged.was_taken;
        begin_again(s);
        return;
    }
    if (shown == SERVICE_QUEUED || shown == SERVICE_HELD) {
        c->status.waits_for.text[0] = '\0';
        show(s, SERVICE_QUEUED, &(struct reason){.cause = "takes the change now"});
    }
    a->turn = TURN_GIVEN;
    a->role = s->event->role;
    if (!is_staged) {
        stage_in_turn(s);
    }
}

static void on_past(struct step *s)
{
    struct cycle *c = s->c;
    unsigned omits = c->round.omits;

    c->news.retries_refused = c->news.retries_refused || c->round.retries_refused;
    release(s);
    c->round.omits = omits;
    c->round.past = inputs_ref(s->event->past);
    c->attempt.turn = TURN_GIVEN;
    render(s);
}

/* After a restart, the record of the rollout tells a host of its own refusal. */
static bool show_own_refusal(struct step *s, const char *refusal)
{
    _cleanup_arena_ struct arena memory = {0};
    const char *sentence;
    enum service_state state = rollout_reason_split(refusal, &sentence);

    if (service_state_has(state, TRAIT_REFUSAL) && s->c->status.whole.state != state) {
        struct reason reason = reason_of_sentence(&memory, sentence);

        show(s, state, &reason);
    }
    return service_state_has(state, TRAIT_REFUSAL);
}

static void show_wait(struct step *s, const struct rollout_wait *wait)
{
    struct cycle *c = s->c;
    bool holds_live = s->facts->has_live_keys && c->values.kept != NULL &&
        !cycle_values_can_blend(&c->values, s->facts);
    _cleanup_(finding_clear) struct finding own = {0};
    const struct finding *f = &own;

    if (wait->action == ROLLOUT_WAIT_CONSENT) {
        f = &c->round.shrunk;
    } else if (wait->own_refusal != NULL && show_own_refusal(s, wait->own_refusal)) {
        return;
    } else if (finding_is_set(&c->memory.unsound)) {
        f = &c->memory.unsound;
    } else {
        finding_setf(&own, wait->action == ROLLOUT_WAIT_HELD ? SERVICE_HELD : SERVICE_QUEUED, NULL,
            "%s%s", holds_live ? "live keys wait too; " : "", wait->why);
    }
    if (!finding_has_cause(&c->status.whole, f->reason.cause)) {
        log_info("the %s is %s: %s service=%s rev=%" PRId64,
            f->state == SERVICE_BROKEN ? "host" : "change", service_state_name(f->state),
            f->reason.cause, s->facts->service, c->revision);
        c->status.waits_for = rollout_text_of(bytes_str(wait->host));
        show(s, f->state, &f->reason);
    }
}

/* Live keys pass any wait, and own keys pass a long wait. So do repairs of the present files. */
static void on_wait(struct step *s)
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
        if (kinds == 0 && finding_is_set(&c->status.local)) { /* the failed keys are reverted */
            finding_clear(&c->status.local);
            s->action.notices |= NOTICE_STATUS;
        }
        show_wait(s, wait);
    }
    if (c->quiet_deadline_ms == 0 &&
        (cycle_values_split(&c->values, s->facts, kinds) || c->news.is_dirty)) {
        begin_again(s);
    }
}

static void leave_files(struct step *s, enum service_state state)
{
    const struct finding outcome = {.state = state, .reason = s->event->reason};

    if (!finding_has_cause(&s->c->status.whole, outcome.reason.cause)) {
        log_warn("left the files as they are: %s service=%s rev=%" PRId64, outcome.reason.cause,
            s->facts->service, s->c->revision);
    }
    s->action.notices |= turn_end(s->c, s->facts, &outcome);
    if (state == SERVICE_EDITED && s->c->round.omits == 0) { /* it has all but the edited files */
        s->c->status.is_redefined = s->facts->is_redefined;
    }
    rest(s, &outcome);
}

static void after_stage(struct step *s)
{
    struct cycle *c = s->c;
    const struct cycle_event *e = s->event;
    enum staged_as as = e->staged.as;

    c->attempt.staged = e->staged;
    if (!e->ok) {
        fail(s, &(struct finding){.state = SERVICE_WRITE_FAILED, .reason = e->reason},
            "cannot write the files");
    } else if (as == STAGED_LEFT) {
        leave_files(s, e->failure);
    } else if (as == STAGED_REFUSED) { /* the record does not say which command has failed */
        leave_files(s,
            c->last_refusal == SERVICE_VERIFY_FAILED ? SERVICE_VERIFY_FAILED
                                                     : SERVICE_RELOAD_FAILED);
    } else if (as == STAGED_COMPARED) {
        after_comparison(s);
    } else if (as == STAGED_SAME && !e->staged.is_owed) {
        succeed(s);
    } else {
        if (as == STAGED_SAME && c->failures == 0) { /* a later try says how it ends */
            log_info("the service has not taken its files yet service=%s rev=%" PRId64,
                s->facts->service, c->revision);
        }
        start_attempt(s);
    }
}

/* ---- events ---- */

static void step_at_rest(struct step *s, enum cycle_event_kind kind)
{
    struct cycle *c = s->c;

    if (kind == EVENT_STOP) {
        stop(s);
    } else if (kind == EVENT_WAKE) {
        c->failures = 0;
        wait_quiet(s);
    } else if (kind == EVENT_RELOAD) {
        c->attempt.staged.as = STAGED_NONE;
        start_attempt(s);
    } else if (kind == EVENT_TIMER && s->event->ok && c->state == CYCLE_IDLE && !c->lacks_values) {
        set_timer(s, PATHS_MS); /* a needless render would change a file that shows the time */
    } else if (kind == EVENT_TIMER || (kind == EVENT_LOOK && c->state == CYCLE_IDLE)) {
        c->values.tried = kind == EVENT_TIMER ? 0 : c->values.tried;
        begin(s);
    }
}

static void step_rendering(struct step *s, enum cycle_event_kind kind)
{
    struct cycle *c = s->c;

    if (kind == EVENT_STOP) {
        stop(s);
    } else if (kind == EVENT_DONE) {
        (c->state == CYCLE_READING ? after_read : after_render)(s);
    } else if (kind == EVENT_RESOLVED && c->round.past != NULL) {
        render(s);
    } else if (kind == EVENT_RESOLVED) {
        move(s, CYCLE_READING, WORK_READ);
    } else if (kind == EVENT_RESTART || kind == EVENT_INTERRUPT) {
        c->values.tried = 0;
        begin_again(s);
    }
}

static void step_asking(struct step *s, enum cycle_event_kind kind)
{
    struct cycle *c = s->c;

    if (kind == EVENT_STOP) {
        stop(s);
    } else if (kind == EVENT_HALT || (kind == EVENT_WAKE && s->facts->is_paused)) {
        begin_again(s);
    } else if (kind == EVENT_WAKE) {
        wait_quiet(s);
    } else if (kind == EVENT_TIMER || kind == EVENT_LOST) {
        c->values.tried = kind == EVENT_TIMER ? 0 : c->values.tried;
        begin_again(s);
    } else if (kind == EVENT_CLAIM && !c->attempt.staged.is_refused) {
        /* Refused files have nothing to prepare, and their verdict needs the turn. */
        c->attempt.turn = TURN_CLAIMED;
        stage_in_turn(s);
    } else if (kind == EVENT_GO) {
        on_go(s);
    } else if (kind == EVENT_PAST) {
        on_past(s);
    } else if (kind == EVENT_WAIT) {
        on_wait(s);
    }
}

static void step_working(struct step *s, enum cycle_event_kind kind)
{
    struct cycle *c = s->c;

    if (kind == EVENT_GO && c->attempt.turn == TURN_CLAIMED) {
        on_go(s);
    } else if (kind == EVENT_LOST && c->attempt.turn == TURN_CLAIMED) {
        c->attempt.turn = TURN_LOST;
    }
    if (c->state == CYCLE_ATTEMPTING) {
        struct attempt_step step = attempt_step_of(s);

        attempt_step(&step, c->news.is_dirty);
        after_attempt_step(s);
    } else if (kind == EVENT_DONE) {
        after_stage(s);
    }
}

/* The agent's own writes cause EVENT_EDIT too, so it must not repeat a refused change. */
static enum cycle_event_kind meaning_of_edit(struct cycle *c)
{
    enum service_state state = c->status.whole.state;

    if (c->state == CYCLE_ASKING) {
        return EVENT_WAKE;
    }
    if (c->state != CYCLE_IDLE || service_state_has(state, TRAIT_REFUSAL) ||
        state == SERVICE_PARTIAL) {
        return EVENT_EDIT;
    }
    c->news.is_look = state == SERVICE_OK || state == SERVICE_EDITED ||
        state == SERVICE_RENDER_ERROR || state == SERVICE_MISSING_KEY;
    return EVENT_LOOK;
}

/* Notes what an event means in each state. Returns its kind for the present state. */
static enum cycle_event_kind note(struct step *s)
{
    struct cycle *c = s->c;
    enum cycle_event_kind kind = s->event->kind == EVENT_EDIT ? meaning_of_edit(c) : s->event->kind;

    if (kind == EVENT_STOP || kind == EVENT_ABANDON) {
        c->stop = kind == EVENT_STOP ? STOP_ASKED : STOP_ABANDONS;
        return EVENT_STOP;
    }
    if (kind == EVENT_INTERRUPT) {
        c->halt = HALT_AT_ONCE;
    } else if (kind == EVENT_HALT && c->halt == HALT_NONE) {
        c->halt = HALT_AFTER_ROUND;
    }
    if (kind == EVENT_RETRY && c->monitor.due_ms != 0) {
        tell_monitor(s, monitor_hurry);
    }
    if (kind == EVENT_WAKE || kind == EVENT_RETRY ||
        (kind == EVENT_LOOK && s->facts->is_redefined)) {
        c->news.is_dirty = true;
        c->news.is_look = false;
        c->news.has_other = c->news.has_other || !s->event->is_live || s->facts->is_redefined;
        c->news.retries_refused = c->news.retries_refused || kind == EVENT_RETRY;
        return EVENT_WAKE;
    }
    return kind;
}

static uint64_t own_deadline_ms(const struct cycle *c)
{
    return c->state == CYCLE_ATTEMPTING ? c->attempt.deadline_ms : c->deadline_ms;
}

static void step_monitor(struct step *s)
{
    struct monitor *m = &s->c->monitor;
    const struct monitor_facts f = cycle_monitor_facts(s->c, s->facts);
    const struct cycle_event *e = s->event;

    if (e->kind == EVENT_DOUBT) {
        monitor_doubt(m, &f);
    } else if (e->kind == EVENT_CRASH) {
        monitor_take_crash(m, &f, e->unit);
    } else if (e->kind == EVENT_RECHECKED) {
        monitor_end_run(m, &f,
            &(struct monitor_result){
                e->ok, e->command.timed_out, e->command.found_stopped, e->reason});
    } else if (e->kind == EVENT_TIMER && monitor_begin_run(m, &f)) {
        s->action.notices |= NOTICE_RECHECK;
    }
}

static void step_round(struct step *s, enum cycle_event_kind kind)
{
    struct cycle *c = s->c;

    if (kind == EVENT_DOUBT || kind == EVENT_RECHECKED) {
        return;
    }
    if (kind == EVENT_TIMER) {
        if (own_deadline_ms(c) == 0 || own_deadline_ms(c) > s->facts->now_ms) {
            return;
        }
        c->deadline_ms = c->attempt.deadline_ms = 0;
    }
    switch (c->state) {
    case CYCLE_IDLE:
    case CYCLE_BACKOFF:
    case CYCLE_QUIET:
        step_at_rest(s, kind);
        break;
    case CYCLE_READING:
    case CYCLE_RENDERING:
        step_rendering(s, kind);
        break;
    case CYCLE_ASKING:
        step_asking(s, kind);
        break;
    case CYCLE_STAGING:
    case CYCLE_ATTEMPTING:
        step_working(s, kind);
        break;
    case CYCLE_STOPPED:
        break;
    }
}

struct cycle_action cycle_step(
    struct cycle *c, const struct cycle_facts *facts, const struct cycle_event *event)
{
    struct step s = {.c = c, .facts = facts, .event = event};
    const bool was_unhealthy = finding_is_set(&c->monitor.unhealthy);

    if (c->state == CYCLE_STOPPED) {
        return s.action;
    }
    step_monitor(&s);
    step_round(&s, note(&s));
    if (s.action.work == WORK_SWAP || s.action.work == WORK_VERIFY) { /* the shell ends the run */
        monitor_void_run(&c->monitor);
    }
    if (was_unhealthy != finding_is_set(&c->monitor.unhealthy)) {
        s.action.notices |= NOTICE_STATUS;
    }
    return s.action;
}

uint64_t cycle_deadline_ms(const struct cycle *c, const struct cycle_facts *facts)
{
    const struct monitor_facts f = cycle_monitor_facts(c, facts);
    const uint64_t own = own_deadline_ms(c), monitor = monitor_deadline_ms(&c->monitor, &f);

    return own == 0 || monitor == 0 ? own + monitor : MIN(own, monitor);
}
