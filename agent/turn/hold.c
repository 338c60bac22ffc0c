/* The transitions of a held service. Until a service has ended its halting, the running round is
 * its own, so the turn neither interrupts it nor waits for it at its end. */
#include "hold.h"

static enum hold_work move(struct hold *h, enum hold_state to, enum hold_work work)
{
    decree_assert(to > h->state);
    h->state = to;
    return work;
}

/* A new instance must pass too. In a rollback, only the previous instance counts. */
static bool needs_instance(const struct hold *h)
{
    if (h->state > HOLD_HOLDING) {
        return h->instance == BASELINE_PASSES;
    }
    return h->instance != BASELINE_FAILS || h->role == HOLD_RESTARTS;
}

struct attempt_policy hold_policy(const struct hold *h)
{
    const bool is_holding = h->state == HOLD_HOLDING, is_restart = h->role == HOLD_RESTARTS;

    return (struct attempt_policy){.knows_health = true,
        .is_up = h->was_up && !is_restart,
        .needs_instance = needs_instance(h),
        .waits_before_swap = h->state == HOLD_INSTALLING,
        .leaves_failure = h->state <= HOLD_HOLDING,
        .is_single = !is_holding,
        .is_canary = h->is_canary && h->state == HOLD_INSTALLING,
        .is_live_only = is_holding,
        /* They have not failed the version, and the previous backends may be long gone. */
        .trusts_live_keys =
            h->state == HOLD_REFRESHING && h->must_settle && h->verdict == CHANGES_NONE,
        .is_restart = is_restart};
}

/* ---- the way forward ---- */

static enum hold_work prepare(struct hold *h, const struct hold_facts *f)
{
    struct monitor *m = &h->cycle->monitor;
    /* A later host may fail only because its neighbours have changed by now. */
    const bool must_work = !f->call->has_baseline && !f->call->insists;

    h->was_broken = f->has_previous && monitor_was_broken(m);
    h->was_up = f->has_previous && !h->was_broken;
    h->instance = m->watch.signs[SIGN_INSTANCE].baseline;
    h->is_canary = f->call->role == CALL_CANARY;
    monitor_unwatch(m);
    if (h->role == HOLD_RESTS) {
        return move(h, HOLD_HOLDING, HOLD_GO_ON);
    }
    if (h->role == HOLD_RESTARTS) {
        return move(h, HOLD_INSTALLING, HOLD_RELOAD);
    }
    if (h->was_broken && must_work && !h->has_checkpoint) {
        h->verdict = CHANGES_UNFIT;
        finding_setf(&h->failure, SERVICE_BROKEN, NULL, "the service fails already");
        return HOLD_GO_ON;
    }
    h->has_checkpoint = true;
    return move(h, HOLD_INSTALLING, HOLD_INSTALL);
}

static enum changes_state verdict_of(const struct finding *outcome, const struct host_call *call)
{
    const enum service_state state = outcome->state;

    if (state == SERVICE_EDITED || state == SERVICE_WAITING || outcome->reason.is_host_defect) {
        return CHANGES_UNFIT;
    }
    if (state == SERVICE_BROKEN || state == SERVICE_DOWN) {
        return call->insists ? CHANGES_FAILED : CHANGES_UNFIT;
    }
    return CHANGES_FAILED;
}

static enum hold_work fail(struct hold *h, const struct hold_facts *f)
{
    const struct finding *outcome = &h->cycle->status.whole;
    const struct reason *why = &outcome->reason;

    h->verdict = verdict_of(outcome, f->call);
    if (h->role != HOLD_RESTARTS) {
        finding_set(&h->failure, outcome->state, why);
    } else if (outcome->state == SERVICE_RELOAD_FAILED) {
        finding_setf(&h->failure, SERVICE_DOWN, why, "the restart has failed: %s", why->cause);
    } else {
        finding_setf(&h->failure, outcome->state, why, "after the restart: %s", why->cause);
    }
    return HOLD_GO_ON;
}

static enum baseline baseline_unless(bool is_excused)
{
    return is_excused ? BASELINE_FAILS : BASELINE_PASSES;
}

/* A stopped unit has not read the files, and stays stopped. */
static void watch(struct hold *h, const struct hold_facts *f)
{
    struct monitor *m = &h->cycle->monitor;

    if (h->cycle->memory.last_reload == LAST_RELOAD_SKIPPED) {
        return;
    }
    h->must_settle = true;
    /* Without a reload, the judge still knows earlier crashes. */
    h->is_canary = h->is_canary && h->cycle->memory.last_reload != LAST_RELOAD_NONE;
    monitor_watch(m, f->signs.now_ms, baseline_unless(f->excuses.verify),
        baseline_unless(f->excuses.instance || !needs_instance(h)));
    m->watch.is_untouched = h->cycle->memory.last_reload == LAST_RELOAD_NONE;
    m->watch.crashes = baseline_unless(f->excuses.crashes);
    monitor_judge(m, &f->signs, h->is_canary ? JUDGE_CRASHES_OF_CANARY : JUDGE_CRASHES);
}

static enum hold_work step_installing(struct hold *h, const struct hold_facts *f)
{
    const enum service_state state = h->cycle->status.whole.state;

    if (h->cycle->attempt.state == ATTEMPT_READY && f->goal == GOAL_SWAP) {
        h->may_be_left_down = h->was_up && f->call->turn != 0; /* a late host has no turn number */
        return HOLD_SWAP;
    }
    if (!cycle_is_halted(h->cycle)) {
        return HOLD_WAIT;
    }
    if (state != SERVICE_OK && state != SERVICE_PARTIAL) {
        return fail(h, f);
    }
    watch(h, f);
    return h->role == HOLD_RESTARTS ? move(h, HOLD_ENDED, HOLD_GO_ON)
                                    : move(h, HOLD_HOLDING, HOLD_FOLLOW);
}

/* Too few backends leave the files as they are, with any version. */
static bool keeps_holding(enum service_state state)
{
    return service_state_has(state, TRAIT_WORKS | TRAIT_PENDING) || state == SERVICE_TOO_FEW;
}

static enum hold_work go_forward(struct hold *h, const struct hold_facts *f)
{
    if (h->verdict != CHANGES_NONE) {
        return HOLD_WAIT;
    }
    switch (h->state) {
    case HOLD_HALTING:
        return cycle_is_halted(h->cycle) ? move(h, HOLD_HALTED, HOLD_RECALL) : HOLD_WAIT;
    case HOLD_HALTED:
        return f->goal != GOAL_HALT ? prepare(h, f) : HOLD_WAIT;
    case HOLD_INSTALLING:
        return step_installing(h, f);
    default:
        if (h->role == HOLD_RESTS || keeps_holding(h->cycle->status.whole.state)) {
            return HOLD_WAIT;
        }
        return fail(h, f);
    }
}

/* ---- the ends ---- */

static enum hold_work begin_end(struct hold *h, const struct hold_facts *f)
{
    if (!h->has_checkpoint && h->state != HOLD_INSTALLING) {
        return move(h, HOLD_ENDED, HOLD_GO_ON);
    }
    return move(h, HOLD_ENDING, f->goal == GOAL_ROLL_BACK ? HOLD_INTERRUPT : HOLD_HALT);
}

static enum hold_work step_ending(struct hold *h, const struct hold_facts *f)
{
    if (!h->has_checkpoint || f->goal == GOAL_LEAVE) {
        return move(h, HOLD_ENDED, HOLD_GO_ON);
    }
    if (f->goal == GOAL_COMMIT) {
        return move(h, HOLD_COMMITTING, HOLD_COMMIT);
    }
    /* No command shall see the files half restored. */
    if (h->cycle->monitor.run.is_running || f->awaits_drain) {
        return HOLD_WAIT;
    }
    return move(h, HOLD_NOTING_UNITS, HOLD_NOTE_UNITS);
}

/* Services may share a program. So no check runs before all files are back, and no reload begins
 * before each service has begun to renew its files. */
static enum hold_work step_restored(struct hold *h, const struct hold_facts *f)
{
    if (!f->has_undone) {
        h->may_be_left_down = false;
        return move(h, HOLD_ENDED, HOLD_GO_ON);
    }
    if (f->slowest < HOLD_RESTORED) {
        return HOLD_WAIT;
    }
    h->has_overtaken = f->n_delayed > (hold_is_delayed(h) ? 1 : 0);
    h->cycle->memory.last_reload = LAST_RELOAD_NONE;
    return move(h, HOLD_REFRESHING, f->has_moved ? HOLD_REFRESH : HOLD_GO_ON);
}

static enum hold_work conclude_rollback(struct hold *h)
{
    if (h->has_overtaken && h->cycle->memory.last_reload >= LAST_RELOAD_FAILED) {
        h->has_overtaken = false;
        return move(h, HOLD_AWAITING_OTHERS, HOLD_GO_ON);
    }
    h->may_be_left_down = h->may_be_left_down && h->cycle->memory.last_reload == LAST_RELOAD_DOWN;
    switch (h->cycle->memory.last_reload) {
    case LAST_RELOAD_FAILED:
        h->aftermath = "the reload with the previous files fails too";
        return move(h, HOLD_ENDED, HOLD_GO_ON);
    case LAST_RELOAD_DOWN:
        h->aftermath = h->was_up ? "the service is still down with its previous files: start it"
                                 : "the service fails with its previous files too";
        return move(h, HOLD_ENDED, HOLD_GO_ON);
    default:
        return move(h, HOLD_CLOSING, HOLD_CLOSE);
    }
}

static enum hold_work go_to_end(struct hold *h, const struct hold_facts *f)
{
    switch (h->state) {
    case HOLD_ENDING:
        return step_ending(h, f);
    case HOLD_NOTING_UNITS:
        h->has_stopped_units = f->must_stop_units;
        return f->must_stop_units ? move(h, HOLD_STOPPING_UNITS, HOLD_STOP_UNITS)
                                  : move(h, HOLD_RESTORING, HOLD_RESTORE);
    case HOLD_STOPPING_UNITS:
        return move(h, HOLD_RESTORING, HOLD_RESTORE);
    case HOLD_RESTORING:
        return move(h, HOLD_RESTORED, HOLD_RECALL);
    case HOLD_RESTORED:
        return step_restored(h, f);
    case HOLD_REFRESHING:
        if (h->cycle->memory.last_reload != LAST_RELOAD_NONE) {
            return conclude_rollback(h);
        }
        return f->slowest < HOLD_REFRESHING ? HOLD_WAIT : move(h, HOLD_RELOADING, HOLD_RELOAD);
    case HOLD_AWAITING_OTHERS:
        return f->n_delayed > 0 ? HOLD_WAIT : move(h, HOLD_RELOADING_AGAIN, HOLD_RELOAD);
    case HOLD_RELOADING:
    case HOLD_RELOADING_AGAIN:
        return conclude_rollback(h);
    default:
        return move(h, HOLD_ENDED, HOLD_GO_ON);
    }
}

enum hold_work hold_step(struct hold *h, const struct hold_facts *f)
{
    if (h->state == HOLD_ENDED) {
        return HOLD_WAIT;
    }
    if (h->state <= HOLD_HOLDING) {
        return f->goal <= GOAL_SWAP ? go_forward(h, f) : begin_end(h, f);
    }
    if (f->goal == GOAL_ABANDON && !h->is_abandoned) {
        h->is_abandoned = true;
        return HOLD_INTERRUPT;
    }
    if (!cycle_is_halted(h->cycle)) {
        return HOLD_WAIT;
    }
    return h->is_abandoned ? move(h, HOLD_ENDED, HOLD_GO_ON) : go_to_end(h, f);
}

bool hold_is_delayed(const struct hold *h)
{
    return h->has_stopped_units && h->state <= HOLD_RELOADING;
}

/* A stop may take minutes. */
enum hold_state hold_progress(const struct hold *h)
{
    return h->state == HOLD_STOPPING_UNITS ? HOLD_ENDED : h->state;
}

enum changes_state hold_changes(const struct hold *h, enum hold_goal goal)
{
    if (h->state == HOLD_ENDED || goal == GOAL_HALT) {
        return CHANGES_NONE;
    }
    if (goal > GOAL_SWAP) {
        return CHANGES_INSTALLING;
    }
    if (h->verdict != CHANGES_NONE) {
        return h->verdict;
    }
    if (h->state == HOLD_HOLDING) {
        return CHANGES_HOLDING;
    }
    if (h->cycle->attempt.state < ATTEMPT_READY) {
        return CHANGES_PREPARING;
    }
    return h->cycle->attempt.state == ATTEMPT_READY ? CHANGES_READY : CHANGES_INSTALLING;
}
