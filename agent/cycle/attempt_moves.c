/* The states of an attempt with their legal moves, and the moves that several phases make. */
#include "attempt_phases.h"
#include "log.h"
#include "splitmix.h"

enum { RELOAD_LONG_MS = 10 * 1000 }; /* a longer reload shows in the status */

#define TO(state) (1U << ATTEMPT_##state)
#define TO_BASELINE (TO(BASELINE) | TO(READY) | TO(SWAPPING))
#define TO_RELOAD (TO(DRAINING) | TO(YIELDING))
#define TO_SWAP (TO(SAMPLING) | TO_BASELINE | TO_RELOAD)
#define TO_SUCCESS (TO(SETTLING) | TO(RETURNING) | TO(ACCEPTING))
#define TO_VERIFY (TO(VERIFYING) | TO(CONFIRMING) | TO_SUCCESS | TO(REFUSING))
#define TO_UNDO (TO(RESTORING) | TO(REAPPLYING))
#define TO_FAILURE (TO_UNDO | TO(REFUSING))
#define TO_RETRY (TO(PAUSING) | TO(RELOADING))

/* The legal moves. Each state may also end the attempt, and STOPPING_UNITS may precede a write. */
static const struct {
    const char *name;
    unsigned moves;
} states[] = {
    [ATTEMPT_NEW] = {"new", TO(CHECKING) | TO(CLAIMING) | TO_SWAP},
    [ATTEMPT_CHECKING] = {"checking", TO(CLAIMING) | TO(CONTROLLING) | TO_SWAP | TO(RESTORING)},
    [ATTEMPT_CLAIMING] = {"claiming", TO(CONTROLLING) | TO_SWAP},
    [ATTEMPT_CONTROLLING] = {"controlling", TO(REFUSING)},
    [ATTEMPT_SAMPLING] = {"sampling", TO_BASELINE},
    [ATTEMPT_BASELINE] = {"baseline", TO_BASELINE},
    [ATTEMPT_READY] = {"ready", TO(SWAPPING)},
    [ATTEMPT_STOPPING_UNITS] = {"stopping-units", TO(SWAPPING) | TO_UNDO},
    [ATTEMPT_SWAPPING] = {"swapping", TO(CHECKING) | TO_RELOAD},
    [ATTEMPT_DRAINING] = {"draining", TO(YIELDING)},
    [ATTEMPT_YIELDING] = {"yielding", TO(RELOADING) | TO_VERIFY | TO_UNDO},
    [ATTEMPT_RELOADING] = {"reloading", TO_VERIFY | TO(DIAGNOSING) | TO_UNDO},
    [ATTEMPT_VERIFYING] = {"verifying", TO_VERIFY | TO_RETRY | TO_UNDO},
    [ATTEMPT_CONFIRMING] = {"confirming", TO_SUCCESS | TO_RETRY | TO_FAILURE},
    [ATTEMPT_PAUSING] = {"pausing", TO(VERIFYING) | TO(CONFIRMING) | TO_FAILURE},
    [ATTEMPT_SETTLING] = {"settling", TO(VERIFYING) | TO(CONFIRMING) | TO_SUCCESS | TO_UNDO},
    [ATTEMPT_RETURNING] = {"returning", TO(ACCEPTING) | TO_FAILURE},
    [ATTEMPT_DIAGNOSING] = {"diagnosing", TO(REFUSING) | TO(REAPPLYING)},
    [ATTEMPT_ACCEPTING] = {"accepting", 0},
    [ATTEMPT_RESTORING] = {"restoring", TO_RELOAD | TO(CONTROLLING) | TO(REFUSING)},
    [ATTEMPT_REFUSING] = {"refusing", 0},
    [ATTEMPT_REAPPLYING] = {"reapplying", 0},
    [ATTEMPT_STARTING_UNITS] = {"starting-units", 0},
    [ATTEMPT_DONE] = {"done", 0},
};
static_assert(ARRAY_SIZE(states) == ATTEMPT_DONE + 1, "each state has a row");

void attempt_move(const struct attempt_step *s, enum attempt_state to, enum cycle_work work)
{
    const enum attempt_state goal = to == ATTEMPT_STOPPING_UNITS ? s->a->after_stop : to;

    decree_assert(s->a->state != ATTEMPT_DONE);
    decree_assert(to >= ATTEMPT_STARTING_UNITS || (states[s->a->state].moves >> goal & 1) != 0);
    log_debug("state=%s service=%s", states[to].name, s->facts->service);
    s->a->state = to;
    s->a->deadline_ms = 0;
    s->action->work = work;
}

void attempt_wait_in(const struct attempt_step *s, enum attempt_state state, uint64_t ms)
{
    attempt_move(s, state, WORK_NONE);
    s->a->deadline_ms = s->facts->now_ms + ms;
}

/* Ends the attempt, but first restarts its stopped units. If the attempt is interrupted or
 * abandoned, the rollback or the next agent starts them. */
void attempt_finish(const struct attempt_step *s, enum attempt_end how)
{
    struct attempt *a = s->a;

    a->end = how;
    if (a->must_start_units && !a->is_interrupted && a->stop != STOP_ABANDONS) {
        a->must_start_units = false;
        attempt_move(s, ATTEMPT_STARTING_UNITS, WORK_START_UNITS);
        s->action->is_live = a->is_live_only;
    } else {
        attempt_move(s, ATTEMPT_DONE, WORK_NONE);
    }
}

void attempt_fail(const struct attempt_step *s, enum service_state state, const char *summary)
{
    s->a->failure.state = state;
    s->a->failure.reason.has_never_worked = state == SERVICE_DOWN && !s->a->staged.was_taken;
    s->a->summary = summary;
    attempt_finish(s, END_FAILED);
}

static void start_write(const struct attempt_step *s, enum attempt_state state)
{
    static const enum cycle_work works[] = {[ATTEMPT_SWAPPING] = WORK_SWAP,
        [ATTEMPT_RESTORING] = WORK_RESTORE,
        [ATTEMPT_REAPPLYING] = WORK_REAPPLY};

    attempt_move(s, state, works[state]);
}

void attempt_write(const struct attempt_step *s, enum attempt_state state)
{
    struct attempt *a = s->a;
    /* Units usually stop before the files are written. After a failed write they stop only after
     * the swap, so that a full disk does not interrupt them at each retry. */
    const bool retries_write = s->memory->has_failed_write && !s->facts->policy.knows_health;

    a->must_start_units = a->staged.has_units;
    if (!a->staged.has_units || retries_write || a->stop == STOP_ABANDONS) {
        start_write(s, state);
        return;
    }
    a->after_stop = state;
    attempt_move(s, ATTEMPT_STOPPING_UNITS, WORK_STOP_UNITS);
    s->action->is_back = state == ATTEMPT_RESTORING;
}

void attempt_after_stop(const struct attempt_step *s)
{
    s->a->has_stopped_units = s->event->ok;
    if (s->a->stop != STOP_NONE && s->a->after_stop == ATTEMPT_SWAPPING) {
        attempt_finish(s, END_STOPPED);
    } else {
        start_write(s, s->a->after_stop);
    }
}

bool attempt_has_files(const struct attempt *a)
{
    return a->staged.as != STAGED_NONE;
}

void attempt_keep_failure(const struct attempt_step *s, enum service_state state)
{
    finding_set(&s->a->failure, state, &s->event->reason);
}

void attempt_show_progress(const struct attempt_step *s, enum service_state state, const char *text)
{
    finding_setf(&s->a->progress, state, NULL, "%s", text);
    s->action->notices |= NOTICE_STATUS;
}

/* A version may change the files and verify together, for example to a new port. The new verify
 * then fails with the previous files, so all hosts would look broken and take the files without
 * a canary. So the previous verify judges the previous files. */
bool attempt_uses_former(const struct attempt *a)
{
    return a->asks_former && (a->files != FILES_NEW || a->turn != TURN_GIVEN);
}

bool attempt_has_verify(const struct attempt_step *s)
{
    if (s->a->skips_verify) {
        return false;
    }
    return attempt_uses_former(s->a) ? s->facts->former_verify_timeout_ms != 0
                                     : s->facts->has_verify;
}

uint64_t attempt_verify_timeout_ms(const struct attempt_step *s)
{
    return attempt_uses_former(s->a) && attempt_has_verify(s) ? s->facts->former_verify_timeout_ms
                                                              : s->facts->verify_timeout_ms;
}

void attempt_start_test(const struct attempt_step *s, enum attempt_state state, uint64_t timeout_ms)
{
    bool is_instance = state == ATTEMPT_SAMPLING || state == ATTEMPT_CONFIRMING;

    attempt_move(s, state, is_instance ? WORK_CHECK_INSTANCE : WORK_VERIFY);
    s->action->timeout_ms = timeout_ms;
    s->action->is_former = attempt_uses_former(s->a);
    s->a->verify.run_began_ms = s->facts->now_ms;
}

/* A change of live keys does not start a deliberately stopped unit. This does not apply to a
 * service that has never run, or has lost its files in a reboot: nobody has stopped it. */
bool attempt_only_follows_live_keys(const struct attempt *a)
{
    return a->is_live_only && a->staged.was_taken && !a->staged.is_first;
}

void attempt_reload(const struct attempt_step *s)
{
    struct attempt_memory *m = s->memory;

    attempt_move(s, ATTEMPT_RELOADING, WORK_RELOAD);
    s->action->is_back = s->a->files == FILES_BACK;
    s->action->is_live = attempt_only_follows_live_keys(s->a) && !s->a->has_reloaded;
    s->a->has_reloaded = true;
    s->a->must_start_units = false;
    s->a->deadline_ms = s->facts->now_ms + RELOAD_LONG_MS;
    m->reloads_ms[m->n_reloads++ % ATTEMPT_RESTARTS_MAX] = s->facts->now_ms;
}

void attempt_deinit(struct attempt *a)
{
    finding_clear(&a->failure);
    finding_clear(&a->progress);
    *a = (struct attempt){0};
}

uint64_t attempt_restart_wait_ms(const struct attempt_memory *m, const struct cycle_facts *f)
{
    uint64_t free_ms =
        m->reloads_ms[m->n_reloads % ATTEMPT_RESTARTS_MAX] + ATTEMPT_RESTARTS_WINDOW_MS;

    return f->restarts && m->n_reloads >= ATTEMPT_RESTARTS_MAX && free_ms > f->now_ms
        ? free_ms - f->now_ms
        : 0;
}

uint64_t attempt_backoff_ms(struct attempt_memory *m, const struct backoff *b, unsigned failures)
{
    return backoff_ms_by(b, failures, splitmix_next(&m->chance));
}
