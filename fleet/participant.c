/* Each step first asks whether the turn must end, and only then whether it can go on. */
#include "participant.h"

#include "due_time.h"
#include "plan_wait.h"

enum {
    BORROW_MS = 30 * 1000, /* how long to wait for another change on this host to end */
    /* Most late failures come soon, so the pauses between two sweeps begin short, and double. */
    SWEEP_FIRST_MS = 1000,
    SWEEP_MAX_MS = 5000,
    /* In a long bake, a pause is a tenth of the time so far. */
    SWEEP_BAKE_SHARE = 10,
    SWEEP_BAKE_MAX_MS = 30 * 1000,
    BACK_DELAY_MAX_MS = 24 * 3600 * 1000,
};

const char *const participant_state_names[PARTICIPANT_STATES] = {"idle", "reading", "borrowing",
    "preparing", "installing", "settling", "testing", "holding", "committing", "returning"};

#define TO(state) (1U << PARTICIPANT_##state)

static const unsigned moves[PARTICIPANT_STATES] = {
    [PARTICIPANT_IDLE] = TO(READING),
    [PARTICIPANT_READING] = TO(BORROWING) | TO(RETURNING),
    [PARTICIPANT_BORROWING] = TO(PREPARING) | TO(HOLDING) | TO(RETURNING),
    [PARTICIPANT_PREPARING] = TO(INSTALLING) | TO(RETURNING),
    [PARTICIPANT_INSTALLING] = TO(SETTLING) | TO(RETURNING),
    [PARTICIPANT_SETTLING] = TO(TESTING) | TO(RETURNING),
    [PARTICIPANT_TESTING] = TO(HOLDING) | TO(COMMITTING) | TO(RETURNING),
    [PARTICIPANT_HOLDING] = TO(TESTING) | TO(COMMITTING) | TO(RETURNING),
    [PARTICIPANT_COMMITTING] = TO(IDLE),
    [PARTICIPANT_RETURNING] = TO(IDLE),
};

static enum participant_work move(
    struct participant *p, enum participant_state to, enum participant_work work)
{
    decree_assert((moves[p->state] >> to & 1) != 0);
    p->state = to;
    return work;
}

static bool has_swapped(const struct participant *p)
{
    return p->state >= PARTICIPANT_INSTALLING;
}

bool participant_awaits_pass(const struct participant *p)
{
    return has_swapped(p) && p->state < PARTICIPANT_HOLDING && p->result != CALL_PASSED;
}

/* ---- the end of a turn ---- */

static bool give_up(struct participant *p, enum call_result result, const char *cause)
{
    decree_assert(result > CALL_PASSED);
    p->result = result;
    p->cause = cause;
    return true;
}

/* Returns which files the host has if it gives its turn up now. A failing test makes them
 * unproven, even if the host has not yet withdrawn its pass. */
static enum call_parting parting_of(const struct participant *p, const struct participant_facts *f)
{
    if (!has_swapped(p)) {
        return PARTING_UNTOUCHED;
    }
    if (p->result != CALL_PASSED || f->health >= HEALTH_FAILING) {
        return PARTING_UNPROVEN;
    }
    return PARTING_PASSED;
}

/* Returns how long a host without the command waits before it rolls back, so that the waves do not
 * restart together. It waits for the restarts of the earlier batches. It adds the duration of its
 * own installation, since another batch may be in the middle of a restart. */
static uint64_t back_delay_ms(const struct participant *p, const struct participant_facts *f)
{
    const struct back_delay back = f->call->back;
    const uint64_t wave = (uint64_t)MIN(back.wave, (int64_t)AMOUNT_MAX);
    const uint64_t spread_ms = f->fate == FATE_UNKNOWN ? wave * turn_renew_ms(f->call) : 0;
    const uint64_t own_ms =
        p->state == PARTICIPANT_INSTALLING ? f->now_ms - p->began_ms : p->install_ms;

    if (wave == 0 || !has_swapped(p)) {
        return 0;
    }
    return MIN((uint64_t)back.ms + own_ms + spread_ms, (uint64_t)BACK_DELAY_MAX_MS);
}

static bool is_left_alone(struct participant *p, const struct participant_facts *f)
{
    if (f->fate != FATE_ABANDONED && f->fate != FATE_UNKNOWN) {
        p->back_at_ms = 0;
        return false;
    }
    if (p->back_at_ms == 0) {
        p->back_at_ms = f->now_ms + back_delay_ms(p, f);
    }
    return f->now_ms >= p->back_at_ms;
}

static bool has_untested_put(const struct participant_facts *f)
{
    return f->is_read && f->call->tested_revision != 0 &&
        f->put_revision > f->call->tested_revision;
}

/* Returns whether the turn waits for another change on this host. BORROW_MS limits only this
 * wait, since the baseline and the read of the proposal have their own timeouts. */
static bool awaits_rest(const struct participant *p, const struct participant_facts *f)
{
    return p->state == PARTICIPANT_BORROWING && !f->is_at_rest;
}

static uint64_t borrow_deadline_ms(const struct participant *p, const struct participant_facts *f)
{
    return p->began_ms + (f->call->is_revert ? WAIT_URGENT_MS : BORROW_MS);
}

/* Returns whether a stopping agent leaves the new files to its successor. All agents may stop
 * together, as in an upgrade, and must not restart all services at once. So of the hosts with a
 * pace, only the first batch rolls back. */
static bool must_leave_files(const struct participant *p, const struct participant_facts *f)
{
    if (!f->is_stopping || f->call->back.wave <= 1 || p->state < PARTICIPANT_SETTLING) {
        return false;
    }
    if (f->call->is_called_off || f->is_paused || f->fate == FATE_WRITTEN) {
        return false;
    }
    return f->changes == CHANGES_HOLDING && f->health < HEALTH_FAILING;
}

/* Returns whether the turn must end with a rollback, and then sets the result. */
static bool must_return(struct participant *p, const struct participant_facts *f)
{
    if (f->changes == CHANGES_FAILED || f->health == HEALTH_FAILED) {
        return give_up(p, CALL_REFUSED, NULL);
    }
    if (f->changes == CHANGES_UNFIT) {
        return give_up(p, CALL_UNFIT, NULL);
    }
    if (f->call->is_called_off) {
        return give_up(p, CALL_BACK, "it was called off");
    }
    if (f->is_paused) {
        return give_up(p, CALL_UNFIT, "it is paused");
    }
    if (f->is_stopping && (f->fate != FATE_WRITTEN || p->state < PARTICIPANT_TESTING)) {
        return give_up(p, CALL_BACK, "its agent stops");
    }
    if (is_left_alone(p, f)) {
        /* A lost store counts as a refusal, since the version may have cut the host off. */
        return f->fate == FATE_UNKNOWN
            ? give_up(p, CALL_REFUSED, "it has lost the store while it held the version")
            : give_up(p, CALL_BACK, "the apply has ended");
    }
    if (has_swapped(p)) {
        return false;
    }
    if (f->fate == FATE_WRITTEN) {
        return give_up(p, CALL_BACK, "the version was written without this host");
    }
    if (has_untested_put(f)) {
        return give_up(p, CALL_OUTDATED, "a put has come since the canary");
    }
    if (awaits_rest(p, f) && f->now_ms >= borrow_deadline_ms(p, f)) {
        p->is_busy = true;
        return give_up(p, CALL_UNFIT, "it is busy with another change");
    }
    return false;
}

static enum participant_work finish(struct participant *p)
{
    (void)move(p, PARTICIPANT_IDLE, PARTICIPANT_FINISH);
    *p = (struct participant){0};
    return PARTICIPANT_FINISH;
}

/* A host answers only when its previous files are back, since the command then rolls the next
 * wave back. But a stopping agent may lose the network before that, so it answers first. */
static enum participant_work step_returning(
    struct participant *p, const struct participant_facts *f)
{
    const bool is_back = f->changes == CHANGES_NONE;
    const bool is_heard = f->fate == FATE_OPEN || f->fate == FATE_UNKNOWN;

    if (!p->is_answered && (is_back || f->is_stopping)) {
        p->is_answered = true;
        if (is_heard) {
            return PARTICIPANT_ANSWER;
        }
    }
    return is_back ? finish(p) : PARTICIPANT_WAIT;
}

/* ---- the way forward ---- */

static enum participant_work hold(struct participant *p, const struct participant_facts *f)
{
    p->result = CALL_PASSED;
    p->sweep_interval_ms = MAX(p->sweep_interval_ms, (uint64_t)SWEEP_FIRST_MS);
    p->test_at_ms = f->call->role != CALL_WITNESS ? f->now_ms + p->sweep_interval_ms : 0;
    return move(p, PARTICIPANT_HOLDING, PARTICIPANT_ANSWER);
}

static enum participant_work test(struct participant *p, const struct participant_facts *f)
{
    p->round = f->call->round;
    p->test_at_ms = 0;
    return move(p, PARTICIPANT_TESTING, PARTICIPANT_TEST);
}

static uint64_t longest_sweep_interval_ms(
    const struct participant *p, const struct participant_facts *f)
{
    const uint64_t share_ms = (f->now_ms - p->began_ms) / SWEEP_BAKE_SHARE;

    if (!f->call->has_bakes) {
        return SWEEP_MAX_MS;
    }
    return MIN(MAX(share_ms, (uint64_t)SWEEP_MAX_MS), (uint64_t)SWEEP_BAKE_MAX_MS);
}

/* A failing test becomes a refusal only after its whole timeout and a rollback. The command must
 * not write the version meanwhile, so the host withdraws its pass at the first failed run. */
static enum participant_work step_holding(struct participant *p, const struct participant_facts *f)
{
    const enum call_result result = f->health == HEALTH_FAILING ? CALL_CLAIMED : CALL_PASSED;

    if (result != p->result) {
        p->result = result;
        return PARTICIPANT_ANSWER;
    }
    if (f->call->round != p->round) {
        return test(p, f);
    }
    if (p->test_at_ms == 0 || f->now_ms < p->test_at_ms) {
        return PARTICIPANT_WAIT;
    }
    p->sweep_interval_ms = MIN(2 * p->sweep_interval_ms, longest_sweep_interval_ms(p, f));
    p->test_at_ms = f->now_ms + p->sweep_interval_ms;
    return PARTICIPANT_SWEEP;
}

static enum participant_work step_borrowing(
    struct participant *p, const struct participant_facts *f)
{
    if (!f->is_at_rest || f->health != HEALTH_WELL) {
        return PARTICIPANT_WAIT;
    }
    if (f->has_recovered) {
        (void)give_up(p, CALL_RECOVERED, "it works again");
        return move(p, PARTICIPANT_RETURNING, PARTICIPANT_ROLL_BACK);
    }
    return f->call->role == CALL_WITNESS ? hold(p, f)
                                         : move(p, PARTICIPANT_PREPARING, PARTICIPANT_PREPARE);
}

static enum participant_work go_on(struct participant *p, const struct participant_facts *f)
{
    switch (p->state) {
    case PARTICIPANT_READING:
        p->began_ms = f->now_ms;
        return f->is_read ? move(p, PARTICIPANT_BORROWING, PARTICIPANT_BORROW) : PARTICIPANT_WAIT;
    case PARTICIPANT_BORROWING:
        return step_borrowing(p, f);
    case PARTICIPANT_PREPARING:
        /* Services may share a program, so the swap of a service would spoil the check of the
         * next. */
        if (f->changes == CHANGES_PREPARING) {
            return PARTICIPANT_WAIT;
        }
        p->began_ms = f->now_ms;
        return move(p, PARTICIPANT_INSTALLING, PARTICIPANT_SWAP);
    case PARTICIPANT_INSTALLING:
        if (f->changes > CHANGES_HOLDING) {
            return PARTICIPANT_WAIT;
        }
        p->install_ms = f->now_ms - p->began_ms;
        p->test_at_ms = f->now_ms + f->settle_ms;
        return move(p, PARTICIPANT_SETTLING, PARTICIPANT_JUDGE);
    case PARTICIPANT_SETTLING:
        return f->now_ms >= p->test_at_ms ? test(p, f) : PARTICIPANT_WAIT;
    case PARTICIPANT_TESTING:
        return f->health == HEALTH_WELL ? hold(p, f) : PARTICIPANT_WAIT;
    case PARTICIPANT_HOLDING:
        return step_holding(p, f);
    default:
        decree_fatal("a turn cannot go on in the state %d", (int)p->state);
    }
}

static void note_times(struct participant *p, const struct participant_facts *f)
{
    const bool only_holds = p->result == CALL_PASSED && f->fate <= FATE_WRITTEN;

    if (only_holds) {
        p->unfinished_ms = 0;
    } else if (p->unfinished_ms == 0) {
        p->unfinished_ms = f->now_ms;
    }
    if (awaits_rest(p, f) && (f->is_draining || p->was_draining)) {
        p->began_ms = f->now_ms;
    }
    p->was_draining = f->is_draining;
}

bool participant_is_overdue(const struct participant *p, uint64_t now_ms)
{
    return p->unfinished_ms != 0 && now_ms >= p->unfinished_ms + WAIT_NAMED_MS;
}

uint64_t participant_planned_end_ms(const struct participant *p)
{
    /* An unfinished installation may hang. */
    if (p->back_at_ms == 0 || p->state == PARTICIPANT_INSTALLING) {
        return 0;
    }
    return p->back_at_ms + p->install_ms;
}

enum participant_work participant_step(struct participant *p, const struct participant_facts *f)
{
    if (p->state == PARTICIPANT_IDLE) {
        p->began_ms = f->now_ms;
        return f->call != NULL ? move(p, PARTICIPANT_READING, PARTICIPANT_READ) : PARTICIPANT_WAIT;
    }
    decree_assert(f->call != NULL && f->now_ms >= p->began_ms);
    note_times(p, f);
    if (p->state == PARTICIPANT_RETURNING) {
        return step_returning(p, f);
    }
    if (p->state == PARTICIPANT_COMMITTING) {
        /* Keep the services halted until the agent has read the new site, or they would render
         * the previous version again. */
        const bool may_take_over = f->has_version || f->is_stopping || f->is_paused;

        return f->changes == CHANGES_NONE && may_take_over ? finish(p) : PARTICIPANT_WAIT;
    }
    /* A service has failed without warning, as in a crash. The rollback takes time, and the
     * version must not be written meanwhile, so withdraw the pass first. */
    if (p->result == CALL_PASSED && (f->changes >= CHANGES_UNFIT || f->health == HEALTH_FAILED)) {
        p->result = CALL_CLAIMED;
        return PARTICIPANT_ANSWER;
    }
    p->parting = parting_of(p, f);
    if (must_leave_files(p, f)) {
        (void)give_up(p, CALL_BACK, "its agent stops; the new files stay until it starts again");
        return move(p, PARTICIPANT_RETURNING, PARTICIPANT_LEAVE);
    }
    if (must_return(p, f)) {
        return move(p, PARTICIPANT_RETURNING, PARTICIPANT_ROLL_BACK);
    }
    if (f->fate == FATE_WRITTEN && p->state >= PARTICIPANT_TESTING) {
        return move(p, PARTICIPANT_COMMITTING, PARTICIPANT_COMMIT);
    }
    return go_on(p, f);
}

uint64_t participant_deadline_ms(const struct participant *p, const struct participant_facts *f)
{
    const bool becomes_overdue = p->unfinished_ms != 0 && !participant_is_overdue(p, f->now_ms);
    const uint64_t overdue_ms = becomes_overdue ? p->unfinished_ms + WAIT_NAMED_MS : 0;

    if (p->state == PARTICIPANT_IDLE || p->state >= PARTICIPANT_COMMITTING) {
        return overdue_ms;
    }
    if (awaits_rest(p, f)) {
        return due_time_earlier_ms(borrow_deadline_ms(p, f), overdue_ms);
    }
    return due_time_earlier_ms(due_time_earlier_ms(p->back_at_ms, p->test_at_ms), overdue_ms);
}
