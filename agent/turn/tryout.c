/* The transitions of a tryout; tryout.h has the diagram. In TRYOUT_HALTING the service still
 * finishes an ordinary round. This round is not a part of the version, so a turn that ends early
 * neither interrupts it nor waits for it. */
#include "tryout.h"

static enum tryout_work move(struct tryout *h, enum tryout_state to, enum tryout_work work)
{
    decree_assert(to > h->state);
    h->state = to;
    return work;
}

/* Returns whether the announced instance must pass its check. With the version it must, unless
 * it was failing before. In a rollback it must only if it passed before the version. */
static bool needs_instance(const struct tryout *h)
{
    if (h->state > TRYOUT_SERVING) {
        return h->instance == BASELINE_PASSES;
    }
    return h->instance != BASELINE_FAILS || h->role == TRYOUT_RESTARTS;
}

struct attempt_policy tryout_policy(const struct tryout *h)
{
    const bool is_serving = h->state == TRYOUT_SERVING, is_restart = h->role == TRYOUT_RESTARTS;

    return (struct attempt_policy){.knows_health = true,
        .is_up = h->was_up && !is_restart,
        .needs_instance = needs_instance(h),
        .waits_before_swap = h->state == TRYOUT_INSTALLING,
        .leaves_failure = h->state <= TRYOUT_SERVING,
        .is_single = !is_serving,
        .is_canary = h->is_canary && h->state == TRYOUT_INSTALLING,
        .is_live_only = is_serving,
        /* If the version has not failed on this host, a failing verify does not roll the newer
         * live keys back: the previous backends may be long gone. */
        .trusts_live_keys =
            h->state == TRYOUT_REFRESHING && h->must_settle && h->verdict == CHANGES_NONE,
        .is_restart = is_restart};
}

/* ---- the way forward ---- */

static enum tryout_work prepare(struct tryout *h, const struct tryout_facts *f)
{
    struct monitor *m = &h->cycle->monitor;
    /* If a service fails already, the host usually cannot test the version. There are two
     * exceptions. The call may insist that failing services take the version too. Or the call may
     * carry the host's health from the plan: the service may then fail only because other hosts
     * have taken the version since. */
    const bool must_work = !f->call->has_baseline && !f->call->insists;

    h->was_broken = f->has_previous && monitor_was_broken(m);
    h->was_up = f->has_previous && !h->was_broken;
    h->instance = m->watch.signs[SIGN_INSTANCE].baseline;
    h->is_canary = f->call->role == CALL_CANARY;
    monitor_unwatch(m);
    if (h->role == TRYOUT_RESTS) {
        return move(h, TRYOUT_SERVING, TRYOUT_GO_ON);
    }
    if (h->role == TRYOUT_RESTARTS) {
        return move(h, TRYOUT_INSTALLING, TRYOUT_RELOAD);
    }
    if (h->was_broken && must_work && !h->has_checkpoint) {
        h->verdict = CHANGES_UNFIT;
        finding_setf(&h->failure, SERVICE_BROKEN, NULL, "the service fails already");
        return TRYOUT_GO_ON;
    }
    h->has_checkpoint = true;
    return move(h, TRYOUT_INSTALLING, TRYOUT_INSTALL);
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

static enum tryout_work fail(struct tryout *h, const struct tryout_facts *f)
{
    const struct finding *outcome = &h->cycle->status.whole;
    const struct reason *why = &outcome->reason;

    h->verdict = verdict_of(outcome, f->call);
    if (h->role != TRYOUT_RESTARTS) {
        finding_set(&h->failure, outcome->state, why);
    } else if (outcome->state == SERVICE_RELOAD_FAILED) {
        finding_setf(&h->failure, SERVICE_DOWN, why, "the restart has failed: %s", why->cause);
    } else {
        finding_setf(&h->failure, outcome->state, why, "after the restart: %s", why->cause);
    }
    return TRYOUT_GO_ON;
}

static enum baseline baseline_unless(bool is_excused)
{
    return is_excused ? BASELINE_FAILS : BASELINE_PASSES;
}

/* Lets the monitor watch the service with the new files. A stopped unit is not watched: it has not
 * read the files, and stays stopped. */
static void watch(struct tryout *h, const struct tryout_facts *f)
{
    struct monitor *m = &h->cycle->monitor;

    if (h->cycle->memory.last_reload == LAST_RELOAD_SKIPPED) {
        return;
    }
    h->must_settle = true;
    /* A single crash is enough to fail a canary, but only after a reload. Without a reload, the
     * count of crashes still includes crashes from before the version. */
    h->is_canary = h->is_canary && h->cycle->memory.last_reload != LAST_RELOAD_NONE;
    monitor_watch(m, f->signs.now_ms, baseline_unless(f->excuses.verify),
        baseline_unless(f->excuses.instance || !needs_instance(h)));
    m->watch.is_untouched = h->cycle->memory.last_reload == LAST_RELOAD_NONE;
    m->watch.crashes = baseline_unless(f->excuses.crashes);
    monitor_judge(m, &f->signs, h->is_canary ? JUDGE_CRASHES_OF_CANARY : JUDGE_CRASHES);
}

static enum tryout_work step_installing(struct tryout *h, const struct tryout_facts *f)
{
    const enum service_state state = h->cycle->status.whole.state;

    if (h->cycle->attempt.state == ATTEMPT_READY && f->goal == GOAL_SWAP) {
        /* Only a version that is not stored can leave a program down. A late host, which has the
         * turn number 0, takes a stored version. */
        h->may_be_left_down = h->was_up && f->call->turn != 0;
        return TRYOUT_SWAP;
    }
    if (!cycle_is_halted(h->cycle)) {
        return TRYOUT_WAIT;
    }
    if (state != SERVICE_OK && state != SERVICE_PARTIAL) {
        return fail(h, f);
    }
    watch(h, f);
    return h->role == TRYOUT_RESTARTS ? move(h, TRYOUT_ENDED, TRYOUT_GO_ON)
                                      : move(h, TRYOUT_SERVING, TRYOUT_FOLLOW);
}

/* Returns whether this state of the cycle lets the tryout go on. Too few backends are no failure
 * of the version: they leave the files unchanged with any version. */
static bool keeps_serving(enum service_state state)
{
    return service_state_has(state, TRAIT_WORKS | TRAIT_PENDING) || state == SERVICE_TOO_FEW;
}

static enum tryout_work go_forward(struct tryout *h, const struct tryout_facts *f)
{
    if (h->verdict != CHANGES_NONE) {
        return TRYOUT_WAIT;
    }
    switch (h->state) {
    case TRYOUT_HALTING:
        return cycle_is_halted(h->cycle) ? move(h, TRYOUT_HALTED, TRYOUT_RECALL) : TRYOUT_WAIT;
    case TRYOUT_HALTED:
        return f->goal != GOAL_HALT ? prepare(h, f) : TRYOUT_WAIT;
    case TRYOUT_INSTALLING:
        return step_installing(h, f);
    default:
        if (h->role == TRYOUT_RESTS || keeps_serving(h->cycle->status.whole.state)) {
            return TRYOUT_WAIT;
        }
        return fail(h, f);
    }
}

/* ---- the ends ---- */

static enum tryout_work begin_end(struct tryout *h, const struct tryout_facts *f)
{
    if (!h->has_checkpoint && h->state != TRYOUT_INSTALLING) {
        return move(h, TRYOUT_ENDED, TRYOUT_GO_ON);
    }
    return move(h, TRYOUT_ENDING, f->goal == GOAL_ROLL_BACK ? TRYOUT_INTERRUPT : TRYOUT_HALT);
}

static enum tryout_work step_ending(struct tryout *h, const struct tryout_facts *f)
{
    if (!h->has_checkpoint || f->goal == GOAL_LEAVE) {
        return move(h, TRYOUT_ENDED, TRYOUT_GO_ON);
    }
    if (f->goal == GOAL_COMMIT) {
        return move(h, TRYOUT_COMMITTING, TRYOUT_COMMIT);
    }
    /* The rollback waits for a running health test, which must not see half-restored files, and
     * for the drain. */
    if (h->cycle->monitor.run.is_running || f->awaits_drain) {
        return TRYOUT_WAIT;
    }
    return move(h, TRYOUT_NOTING_UNITS, TRYOUT_NOTE_UNITS);
}

/* Services may share a program. So no check runs before all services have their previous files
 * back, and no reload begins before each service has begun to bring its live keys up to date. */
static enum tryout_work step_restored(struct tryout *h, const struct tryout_facts *f)
{
    if (!f->has_undone) {
        h->may_be_left_down = false;
        return move(h, TRYOUT_ENDED, TRYOUT_GO_ON);
    }
    if (f->slowest < TRYOUT_RESTORED) {
        return TRYOUT_WAIT;
    }
    h->has_overtaken = f->n_delayed > (tryout_is_delayed(h) ? 1 : 0);
    h->cycle->memory.last_reload = LAST_RELOAD_NONE;
    return move(h, TRYOUT_REFRESHING, f->has_moved ? TRYOUT_REFRESH : TRYOUT_GO_ON);
}

static enum tryout_work conclude_rollback(struct tryout *h)
{
    if (h->has_overtaken && h->cycle->memory.last_reload >= LAST_RELOAD_FAILED) {
        h->has_overtaken = false;
        return move(h, TRYOUT_AWAITING_OTHERS, TRYOUT_GO_ON);
    }
    h->may_be_left_down = h->may_be_left_down && h->cycle->memory.last_reload == LAST_RELOAD_DOWN;
    switch (h->cycle->memory.last_reload) {
    case LAST_RELOAD_FAILED:
        h->aftermath = "the reload with the previous files fails too";
        return move(h, TRYOUT_ENDED, TRYOUT_GO_ON);
    case LAST_RELOAD_DOWN:
        h->aftermath = h->was_up ? "the service is still down with its previous files: start it"
                                 : "the service fails with its previous files too";
        return move(h, TRYOUT_ENDED, TRYOUT_GO_ON);
    default:
        return move(h, TRYOUT_CLOSING, TRYOUT_CLOSE);
    }
}

static enum tryout_work go_to_end(struct tryout *h, const struct tryout_facts *f)
{
    switch (h->state) {
    case TRYOUT_ENDING:
        return step_ending(h, f);
    case TRYOUT_NOTING_UNITS:
        h->has_stopped_units = f->must_stop_units;
        return f->must_stop_units ? move(h, TRYOUT_STOPPING_UNITS, TRYOUT_STOP_UNITS)
                                  : move(h, TRYOUT_RESTORING, TRYOUT_RESTORE);
    case TRYOUT_STOPPING_UNITS:
        return move(h, TRYOUT_RESTORING, TRYOUT_RESTORE);
    case TRYOUT_RESTORING:
        return move(h, TRYOUT_RESTORED, TRYOUT_RECALL);
    case TRYOUT_RESTORED:
        return step_restored(h, f);
    case TRYOUT_REFRESHING:
        if (h->cycle->memory.last_reload != LAST_RELOAD_NONE) {
            return conclude_rollback(h);
        }
        return f->slowest < TRYOUT_REFRESHING ? TRYOUT_WAIT
                                              : move(h, TRYOUT_RELOADING, TRYOUT_RELOAD);
    case TRYOUT_AWAITING_OTHERS:
        return f->n_delayed > 0 ? TRYOUT_WAIT : move(h, TRYOUT_RELOADING_AGAIN, TRYOUT_RELOAD);
    case TRYOUT_RELOADING:
    case TRYOUT_RELOADING_AGAIN:
        return conclude_rollback(h);
    default:
        return move(h, TRYOUT_ENDED, TRYOUT_GO_ON);
    }
}

enum tryout_work tryout_step(struct tryout *h, const struct tryout_facts *f)
{
    if (h->state == TRYOUT_ENDED) {
        return TRYOUT_WAIT;
    }
    if (h->state <= TRYOUT_SERVING) {
        return f->goal <= GOAL_SWAP ? go_forward(h, f) : begin_end(h, f);
    }
    if (f->goal == GOAL_ABANDON && !h->is_abandoned) {
        h->is_abandoned = true;
        return TRYOUT_INTERRUPT;
    }
    if (!cycle_is_halted(h->cycle)) {
        return TRYOUT_WAIT;
    }
    return h->is_abandoned ? move(h, TRYOUT_ENDED, TRYOUT_GO_ON) : go_to_end(h, f);
}

bool tryout_is_delayed(const struct tryout *h)
{
    return h->has_stopped_units && h->state <= TRYOUT_RELOADING;
}

/* Stopping a unit may take minutes, so other services do not wait for it. */
enum tryout_state tryout_progress(const struct tryout *h)
{
    return h->state == TRYOUT_STOPPING_UNITS ? TRYOUT_ENDED : h->state;
}

enum changes_state tryout_changes(const struct tryout *h, enum tryout_goal goal)
{
    if (h->state == TRYOUT_ENDED || goal == GOAL_HALT) {
        return CHANGES_NONE;
    }
    if (goal > GOAL_SWAP) {
        return CHANGES_INSTALLING;
    }
    if (h->verdict != CHANGES_NONE) {
        return h->verdict;
    }
    if (h->state == TRYOUT_SERVING) {
        return CHANGES_HOLDING;
    }
    if (h->cycle->attempt.state < ATTEMPT_READY) {
        return CHANGES_PREPARING;
    }
    return h->cycle->attempt.state == ATTEMPT_READY ? CHANGES_READY : CHANGES_INSTALLING;
}
