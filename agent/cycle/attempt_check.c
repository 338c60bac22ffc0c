/* The first phase checks the new files. A failed check runs again with the present files, as a
 * control: if they fail too, the fault lies with the host. */
#include "attempt_phases.h"

/* Newer values may cancel a check only after this time, or after twice the duration of the last
 * check if this is longer. So a slow check can finish even if values change all the time. */
enum { CHECK_GRACE_MS = 2000 };

void attempt_check(const struct attempt_step *s)
{
    attempt_move(s, ATTEMPT_CHECKING, WORK_CHECK);
    /* wakes the attempt in case newer values are waiting already */
    s->a->deadline_ms = s->facts->now_ms + CHECK_GRACE_MS;
}

void attempt_refuse_by_check(const struct attempt_step *s)
{
    if (s->a->files == FILES_BACK) {
        attempt_conclude_working(s); /* the service has not seen the new files */
    } else if (s->a->check.is_obsolete) {
        attempt_finish(s, END_AGAIN);
    } else {
        attempt_fail(
            s, s->a->failure.state, "the check refused the new files, kept the previous ones");
    }
}

static bool needs_control(const struct attempt *a)
{
    if (a->check.is_obsolete || a->stop != STOP_NONE) {
        return false;
    }
    return a->turn == TURN_GIVEN && !a->staged.is_first;
}

void attempt_control_check(const struct attempt_step *s)
{
    if (needs_control(s->a)) {
        attempt_move(s, ATTEMPT_CONTROLLING, WORK_CONTROL);
    } else {
        attempt_refuse_by_check(s);
    }
}

/* Chooses the step after the checks. A canary first waits for the answer to its claim, since the
 * result of the checks counts only if this host has the turn. */
void attempt_before_swap(const struct attempt_step *s)
{
    const struct attempt *a = s->a;

    if (a->stop != STOP_NONE || a->turn == TURN_LOST) {
        attempt_finish(s, a->stop != STOP_NONE ? END_STOPPED : END_AGAIN);
    } else if (a->turn == TURN_CLAIMED) {
        attempt_move(s, ATTEMPT_CLAIMING, WORK_NONE);
    } else if (a->check.has_failed) {
        attempt_control_check(s);
    } else if (a->check.is_empty && a->staged.needs_reload) {
        attempt_prepare_reload(s);
    } else if (a->check.is_empty) {
        attempt_finish(s, END_TAKEN);
    } else if (s->facts->has_instance && !s->facts->policy.knows_health) {
        attempt_start_test(s, ATTEMPT_SAMPLING, attempt_baseline_timeout_ms(s, SIGN_INSTANCE));
    } else {
        attempt_find_baseline(s);
    }
}

void attempt_after_check(const struct attempt_step *s)
{
    struct attempt *a = s->a;
    const struct cycle_event *e = s->event;

    s->memory->check_took_ms = e->command.timed_out ? 0 : s->facts->now_ms - a->check.began_ms;
    a->check.has_failed = !e->ok;
    a->check.has_late = e->check.has_late_checks;
    a->check.is_empty = e->check.is_empty;
    a->check.is_obsolete = a->check.is_obsolete && !e->ok;
    if (!e->ok) {
        attempt_keep_failure(s, SERVICE_CHECK_FAILED);
    }
    if (a->files == FILES_PRESENT) {
        a->check.has_failed_before_swap = e->check.is_undecided;
        attempt_before_swap(s);
    } else if (e->ok) {
        attempt_prepare_reload(s);
    } else {
        attempt_roll_back(s);
    }
}

void attempt_review_check(const struct attempt_step *s)
{
    struct attempt *a = s->a;
    uint64_t at_ms =
        a->check.began_ms + MAX(2 * s->memory->check_took_ms, (uint64_t)CHECK_GRACE_MS);

    a->deadline_ms = s->facts->now_ms < at_ms ? at_ms : 0;
    s->action->notices |= a->deadline_ms == 0 ? NOTICE_REVIEW : 0;
}
