/* The third phase, after a swap or a rollback: the instance drains, other services finish their
 * files, and the program reloads. */
#include "attempt_phases.h"
#include "shell_word.h"

enum { YIELD_MS = 2000 };

/* A removed service may fail to reload because its files are gone, so the failure is ignored. */
static bool ignores_reload(const struct attempt_step *s)
{
    return s->facts->is_retired && s->a->files != FILES_BACK;
}

static void after_failed_reload(const struct attempt_step *s)
{
    const struct attempt *a = s->a;
    const struct cycle_event *e = s->event;

    if (a->files != FILES_BACK) {
        attempt_keep_failure(s, SERVICE_RELOAD_FAILED);
    }
    if (a->files != FILES_BACK && attempt_has_files(a)) {
        attempt_conclude_failing(s, !e->command.timed_out && !e->command.has_no_result);
    } else if (a->health == HEALTH_UP && attempt_has_verify(s) && a->stop == STOP_NONE) {
        attempt_start_test(s, ATTEMPT_DIAGNOSING, attempt_verify_timeout_ms(s));
    } else {
        attempt_conclude_down(s);
    }
}

static bool is_rollback(const struct attempt_step *s)
{
    const struct attempt_policy *policy = &s->facts->policy;

    return policy->knows_health ? !policy->leaves_failure
                                : s->a->files == FILES_BACK && !s->a->is_live_only;
}

/* Returns whether the reload has reached the program. If the reload found a stopped unit, the
 * unit may be only an exporter beside the program. For live keys, a health test that passed just
 * before shows that the program runs. */
static bool has_reached_program(const struct attempt_step *s)
{
    if (!s->event->command.found_stopped) {
        return true;
    }
    if (!s->event->command.has_run || !s->a->is_live_only) {
        return false;
    }
    return attempt_has_verify(s) || s->a->needs_instance;
}

void attempt_after_reload(const struct attempt_step *s)
{
    struct attempt *a = s->a;
    const struct cycle_event *e = s->event;
    const bool is_spared = attempt_only_follows_live_keys(a) && a->files != FILES_BACK;

    a->is_unproven = !has_reached_program(s);
    /* Crashes up to now belong to the process from before this reload, so they must not count
     * against the installed files. */
    if (is_rollback(s) || (a->was_crashing && !a->is_live_only)) {
        judge_forget_crashes(&s->monitor->judge);
    }
    if (!e->ok && !ignores_reload(s)) {
        after_failed_reload(s);
    } else if (a->is_unproven && (s->facts->policy.is_restart || is_spared)) {
        attempt_conclude_working(s);
    } else if (a->stop != STOP_NONE && (attempt_has_verify(s) || a->needs_instance)) {
        attempt_stop_verifying(s);
    } else {
        attempt_verify(s);
    }
}

/* Returns whether a stopping agent skips the reload. After a rollback it still reloads the
 * previous files. In all other cases the record keeps the reload pending for the next start. */
static bool stops_before_reload(const struct attempt_step *s)
{
    const struct attempt *a = s->a;

    if (a->stop == STOP_ASKED) {
        return a->files != FILES_BACK || !s->facts->has_reload;
    }
    return a->stop == STOP_ABANDONS;
}

void attempt_yield(const struct attempt_step *s)
{
    attempt_move(s, ATTEMPT_YIELDING, WORK_YIELD);
    s->a->deadline_ms = s->facts->now_ms + YIELD_MS;
}

/* A change of live keys does not drain: it reaches all hosts at once, and must not wait. */
static bool needs_drain(const struct attempt_step *s)
{
    return s->facts->drains && s->a->stop == STOP_NONE && !s->a->is_live_only;
}

void attempt_prepare_reload(const struct attempt_step *s)
{
    s->memory->last_reload = LAST_RELOAD_DOWN;
    s->a->verify.run_began_ms = 0;
    s->a->verify.is_second = false;
    if (needs_drain(s)) {
        attempt_move(s, ATTEMPT_DRAINING, WORK_DRAIN);
    } else {
        attempt_yield(s);
    }
}

void attempt_after_yield(const struct attempt_step *s)
{
    const struct judge_question crashes = {.now_ms = s->facts->now_ms, .crashes = JUDGE_CRASHES};

    s->a->was_crashing = judge_finds_failure(&s->monitor->judge, &crashes, NULL);
    if (!s->a->skips_verify) {
        /* if verify was failing already, the monitor keeps counting that outage */
        monitor_expect_reload(s->monitor, s->a->is_live_only);
    }
    if (stops_before_reload(s)) {
        attempt_finish(s, END_STOPPED);
    } else if (s->facts->has_reload) {
        attempt_reload(s);
    } else {
        attempt_verify(s);
    }
}

/* A slow command of another service must not hold a reload up for long. But the program may read
 * any file of the version, so the reload waits for a swap, however slow the disk is. */
void attempt_limit_yield(const struct attempt_step *s)
{
    if (s->facts->awaits_swap) {
        s->a->deadline_ms = s->facts->now_ms + YIELD_MS;
    } else {
        attempt_after_yield(s);
    }
}

/* A restart may take minutes, so the agent does not cancel a long reload. It shows the reload in
 * the status, and the operator decides. */
void attempt_report_long_reload(const struct attempt_step *s)
{
    struct attempt *a = s->a;
    _cleanup_free_ char *text = NULL;

    a->deadline_ms = 0;
    if (a->files == FILES_BACK) {
        finding_setf(&a->progress, a->failure.state, &a->failure.reason,
            "%s; the reload with the previous files is still running", a->failure.reason.cause);
        s->action->notices |= NOTICE_STATUS;
        return;
    }
    if (a->turn == TURN_GIVEN && s->facts->is_awaited) {
        _cleanup_free_ char *cohort = shell_word(s->facts->cohort);

        text = xasprintf("the reload is still running, and the other hosts wait. To give them the "
                         "change, run: decree rollout resume %s",
            cohort);
    }
    attempt_show_progress(
        s, SERVICE_RELOADING, text != NULL ? text : "the reload is still running");
}
