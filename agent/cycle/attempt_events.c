/* Hands each event of an attempt to the phase that waits for it (attempt_phases.h). */
#include "attempt_phases.h"

#define IN(state) (1U << ATTEMPT_##state)

static void after_swap(const struct attempt_step *s)
{
    s->a->files = FILES_NEW;
    s->a->must_start_units = s->a->has_stopped_units;
    if (s->a->check.has_late) {
        attempt_move(s, ATTEMPT_CHECKING, WORK_CHECK_LATE);
    } else {
        attempt_prepare_reload(s);
    }
}

static void after_restore(const struct attempt_step *s)
{
    s->a->files = FILES_BACK;
    s->a->asks_former = s->a->asks_former || s->a->staged.lacks_stamp;
    if (s->a->check.has_failed) {
        attempt_control_check(s);
    } else {
        attempt_prepare_reload(s);
    }
}

/* Returns whether the job has failed. */
static bool fails_to_write(const struct attempt_step *s, const char *summary)
{
    s->memory->has_failed_write = !s->event->ok;
    if (!s->event->ok) {
        attempt_keep_failure(s, SERVICE_WRITE_FAILED);
        attempt_fail(s, SERVICE_WRITE_FAILED, summary);
    }
    return !s->event->ok;
}

static void after_work(const struct attempt_step *s)
{
    struct attempt *a = s->a;
    const struct cycle_event *e = s->event;
    bool is_test = a->state <= ATTEMPT_BASELINE || a->state == ATTEMPT_DIAGNOSING;

    if (is_test && a->stop != STOP_NONE) {
        attempt_finish(s, END_STOPPED);
        return;
    }
    switch (a->state) {
    case ATTEMPT_CHECKING:
        if (!e->check.is_unwritten || !fails_to_write(s, "cannot write the files for the check")) {
            attempt_after_check(s);
        }
        break;
    case ATTEMPT_CONTROLLING:
        if (!e->ok) {
            finding_setf(&a->failure, SERVICE_BROKEN, &e->reason,
                "the check fails with the present files too: %s", e->reason.cause);
        }
        attempt_refuse_by_check(s);
        break;
    case ATTEMPT_SAMPLING:
        attempt_after_sample(s);
        break;
    case ATTEMPT_BASELINE:
        attempt_after_baseline(s);
        break;
    case ATTEMPT_STOPPING_UNITS:
        attempt_after_stop(s);
        break;
    case ATTEMPT_STARTING_UNITS:
        attempt_finish(s, a->end);
        break;
    case ATTEMPT_SWAPPING:
        if (!fails_to_write(s, "cannot put the new files in place")) {
            after_swap(s);
        }
        break;
    case ATTEMPT_DRAINING:
        attempt_yield(s);
        break;
    case ATTEMPT_YIELDING:
        attempt_after_yield(s);
        break;
    case ATTEMPT_RELOADING:
        attempt_after_reload(s);
        break;
    case ATTEMPT_VERIFYING:
    case ATTEMPT_CONFIRMING:
        attempt_after_verify(s);
        break;
    case ATTEMPT_RETURNING:
        attempt_after_return(s);
        break;
    case ATTEMPT_DIAGNOSING:
        a->health = e->ok && !e->command.found_stopped ? HEALTH_CANNOT_RELOAD : a->health;
        attempt_conclude_down(s);
        break;
    case ATTEMPT_ACCEPTING:
        if (!fails_to_write(s, "cannot record the new files")) {
            s->action->notices |= attempt_uses_former(a) ? 0 : NOTICE_NO_FORMER;
            attempt_finish(s, END_TAKEN);
        }
        break;
    case ATTEMPT_RESTORING:
        if (!fails_to_write(s, "cannot put the previous files back")) {
            after_restore(s);
        }
        break;
    case ATTEMPT_REFUSING:
        attempt_after_refuse(s);
        break;
    case ATTEMPT_REAPPLYING:
        if (!fails_to_write(s, "cannot put the new files in place again")) {
            attempt_fail(s, SERVICE_DOWN,
                a->files == FILES_BACK
                    ? "the service fails with its previous files as well, so the new ones stay and "
                      "only the reload is repeated"
                    : "the service cannot take its new files now, they stay and the reload is "
                      "repeated");
        }
        break;
    case ATTEMPT_NEW:
    case ATTEMPT_CLAIMING:
    case ATTEMPT_READY:
    case ATTEMPT_PAUSING:
    case ATTEMPT_SETTLING:
    case ATTEMPT_DONE:
        decree_fatal("an attempt has no work in the state %d", a->state);
    }
}

/* When the agent stops, it waits for file jobs and reloads, and cancels all other work. */
static void on_stop(const struct attempt_step *s)
{
    const unsigned canceled = IN(STOPPING_UNITS) | IN(CHECKING) | IN(CONTROLLING) | IN(SAMPLING) |
        IN(BASELINE) | IN(DRAINING) | IN(VERIFYING) | IN(CONFIRMING) | IN(RETURNING) |
        IN(DIAGNOSING);
    enum attempt_state state = s->a->state;

    if ((canceled >> state & 1) != 0) {
        s->action->notices |= NOTICE_CANCEL;
    } else if (state == ATTEMPT_PAUSING || state == ATTEMPT_SETTLING) {
        attempt_stop_verifying(s);
    } else if (state == ATTEMPT_CLAIMING || state == ATTEMPT_READY) {
        attempt_before_swap(s);
    } else if (state == ATTEMPT_YIELDING) {
        attempt_after_yield(s);
    } else if (state == ATTEMPT_STARTING_UNITS && s->a->stop == STOP_ABANDONS) {
        s->action->notices |= NOTICE_ABANDON;
        attempt_finish(s, s->a->end);
    } else if (state == ATTEMPT_RELOADING && s->a->stop == STOP_ABANDONS) {
        /* The reload counts as done. Otherwise a reload that restarts the agent would be
         * repeated forever. */
        s->action->notices |= NOTICE_ABANDON;
        attempt_conclude_working(s);
    }
}

static void on_timer(const struct attempt_step *s)
{
    enum attempt_state state = s->a->state;

    if (state == ATTEMPT_PAUSING || state == ATTEMPT_SETTLING) {
        attempt_verify(s);
    } else if (state == ATTEMPT_YIELDING) {
        attempt_limit_yield(s);
    } else if (state == ATTEMPT_RELOADING) {
        attempt_report_long_reload(s);
    }
}

static bool only_waits(const struct attempt *a)
{
    return ((IN(READY) | IN(YIELDING) | IN(PAUSING) | IN(SETTLING)) >> a->state & 1) != 0;
}

/* After EVENT_INTERRUPT, cancels the running command and then ends the attempt. A reload may run
 * until its deadline first, and a restart is not canceled. */
static void step_interrupted(const struct attempt_step *s)
{
    const struct attempt *a = s->a;
    const bool is_patient = a->deadline_ms != 0 || s->facts->policy.is_restart;

    if (s->event->kind == EVENT_DONE || only_waits(a)) {
        attempt_finish(s, END_AGAIN);
    } else if (a->state == ATTEMPT_RELOADING && s->event->abandons) {
        s->action->notices |= NOTICE_ABANDON;
        attempt_finish(s, END_AGAIN);
    } else if (a->state != ATTEMPT_RELOADING || !is_patient) {
        s->action->notices |= NOTICE_CANCEL;
    }
}

/* Returns whether a change of live keys may end the wait for the second verify early. A follower
 * may do so: a canary has tested these files, and a dead backend must leave them soon. A wait
 * from the option `settle`, which sets a->progress, is never shortened. */
static bool may_cut_settling(const struct attempt *a)
{
    if (a->state != ATTEMPT_SETTLING || finding_is_set(&a->progress)) {
        return false;
    }
    return a->turn == TURN_GIVEN && a->role == ROLE_FOLLOWER && !a->is_newcomer;
}

void attempt_step(const struct attempt_step *s, bool has_news)
{
    struct attempt *a = s->a;
    enum cycle_event_kind kind = s->event->kind;

    if (a->is_interrupted) {
        step_interrupted(s);
    } else if (kind == EVENT_SWAP && a->state == ATTEMPT_READY) {
        attempt_write(s, ATTEMPT_SWAPPING);
    } else if (kind == EVENT_CRASH && a->state == ATTEMPT_SETTLING) {
        (void)attempt_fails_judge(s, SIGNS);
    } else if (kind == EVENT_DONE) {
        after_work(s);
    } else if (kind == EVENT_STOP || kind == EVENT_ABANDON) {
        on_stop(s);
    } else if (kind == EVENT_TIMER) {
        on_timer(s);
    } else if ((kind == EVENT_GO || kind == EVENT_LOST) && a->state == ATTEMPT_CLAIMING) {
        attempt_before_swap(s);
    } else if ((kind == EVENT_LOST || kind == EVENT_OBSOLETE) && a->state == ATTEMPT_CHECKING) {
        a->check.is_obsolete = a->check.is_obsolete || kind == EVENT_OBSOLETE;
        a->deadline_ms = 0;
        s->action->notices |= NOTICE_CANCEL;
    } else if (kind == EVENT_WAKE && s->event->has_live && may_cut_settling(a)) {
        attempt_verify(s);
    }
    if (a->state == ATTEMPT_CHECKING && has_news && !a->check.is_obsolete) {
        attempt_review_check(s);
    }
}

static bool only_proves_check(const struct attempt *a)
{
    return a->staged.as == STAGED_SAME && a->staged.has_new_check && !a->staged.needs_reload;
}

void attempt_start(const struct attempt_step *s)
{
    struct attempt *a = s->a;
    const struct attempt_policy *policy = &s->facts->policy;

    a->check.began_ms = s->facts->now_ms;
    if (policy->knows_health) {
        a->turn = TURN_GIVEN;
        a->health = policy->is_up ? HEALTH_UP : HEALTH_UNKNOWN;
        a->needs_instance = policy->needs_instance && s->facts->has_instance;
        a->is_live_only = policy->is_live_only;
    }
    if (a->is_interrupted) {
        attempt_finish(s, END_AGAIN);
    } else if (only_proves_check(a)) {
        attempt_move(s, ATTEMPT_CHECKING, WORK_CHECK_LATE);
    } else if (a->staged.as == STAGED_SAME || !attempt_has_files(a)) {
        attempt_prepare_reload(s);
    } else if (a->staged.as == STAGED_SWAPPED) {
        after_swap(s);
    } else if (a->staged.as == STAGED_ACCEPTED) {
        a->files = FILES_NEW;
        s->action->notices |= NOTICE_NO_FORMER;
        attempt_finish(s, END_TAKEN);
    } else if (s->facts->has_check && a->stop == STOP_NONE && a->turn != TURN_LOST) {
        attempt_check(s);
    } else {
        attempt_before_swap(s);
    }
}
