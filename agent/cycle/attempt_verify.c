/* The fourth phase: does the service work with the installed files?
 *
 * A reload often returns while the old process still answers, so the first success of verify proves
 * nothing. The attempt can still roll back until a second success. */
#include "attempt_phases.h"

/* The pauses between two tries of verify. They start short, since nginx needs only some
 * milliseconds to switch to new files. */
static const struct backoff verify_pauses = {10, 250};

/* Returns how many crashes fail the change, or 0 if crashes do not count. They do not count against
 * live keys, since an unrelated crash must not keep dead backends in the files. Nor do they count
 * if the unit was crashing before the reload. In an apply, facts->excuses decides this instead. */
static unsigned crashes_max(const struct attempt_step *s)
{
    const struct attempt *a = s->a;
    const struct attempt_policy *policy = &s->facts->policy;

    if (a->is_live_only || s->facts->is_retired || s->facts->excuses.crashes) {
        return 0;
    }
    if (a->was_crashing && !policy->knows_health) {
        return 0;
    }
    if (a->files != FILES_BACK && (policy->is_canary || a->role == ROLE_CANARY)) {
        return JUDGE_CRASHES_OF_CANARY;
    }
    return JUDGE_CRASHES;
}

/* Asks the judge about crashes, and about the health test `id`; pass SIGNS to ask about crashes
 * alone. Returns true if the installed files have failed. The attempt has then moved on to its
 * verdict. */
bool attempt_fails_judge(const struct attempt_step *s, enum sign_id id)
{
    struct attempt *a = s->a;
    struct judge_question q = {.occasion = OCCASION_CHANGE,
        .now_ms = s->facts->now_ms,
        .timeout_ms = s->event->command.is_final ? 0 : attempt_verify_timeout_ms(s),
        .excuses_flaps = a->is_live_only,
        .crashes = crashes_max(s)};

    if (id != SIGNS) {
        q.heeds[id] = true;
    }
    if (!judge_finds_failure(&s->monitor->judge, &q, a->files != FILES_BACK ? &a->failure : NULL)) {
        return false;
    }
    attempt_conclude_failing(s, true);
    return true;
}

/* Ends the verification early, because the agent stops. If the service was healthy and verify has
 * been failing since the swap, the files are rolled back. If only the second verify is missing,
 * they are accepted, unless other hosts would follow this result. Otherwise the next agent
 * decides. */
void attempt_stop_verifying(const struct attempt_step *s)
{
    const struct attempt *a = s->a;

    if (a->health == HEALTH_UP && a->verify.n_failed > 0 && a->files == FILES_NEW) {
        attempt_roll_back(s);
    } else if (a->verify.is_second && a->verify.n_failed == 0 && !s->facts->is_awaited) {
        attempt_conclude_working(s);
    } else {
        attempt_finish(s, END_STOPPED);
    }
}

static bool has_test(const struct attempt_step *s)
{
    return attempt_has_verify(s) || s->a->needs_instance;
}

static bool settles_for_other_hosts(const struct attempt_step *s)
{
    return s->facts->settle_ms != 0 && s->a->turn == TURN_GIVEN && s->facts->is_awaited;
}

/* Returns the time to wait before the second verify, or 0 if no further verify is needed. */
static uint64_t time_to_second_verify_ms(const struct attempt_step *s)
{
    const struct attempt *a = s->a;

    if (a->verify.is_second || a->files == FILES_BACK || a->is_unproven) {
        return 0;
    }
    if (a->stop != STOP_NONE && !has_test(s)) {
        return 0;
    }
    if (settles_for_other_hosts(s)) {
        return s->facts->settle_ms;
    }
    return has_test(s) && !a->is_live_only ? s->facts->second_verify_ms : 0;
}

/* Files that break the health URL would keep each host out of its balancers. So they can still be
 * rolled back until the host has returned. */
static void after_last_success(const struct attempt_step *s)
{
    const struct attempt *a = s->a;

    if (s->facts->checks_return && a->files == FILES_NEW && a->stop == STOP_NONE) {
        attempt_move(s, ATTEMPT_RETURNING, WORK_RETURN);
    } else {
        attempt_conclude_working(s);
    }
}

void attempt_after_return(const struct attempt_step *s)
{
    if (s->event->ok || s->a->stop != STOP_NONE) {
        attempt_conclude_working(s);
        return;
    }
    attempt_keep_failure(s, SERVICE_VERIFY_FAILED);
    attempt_conclude_failing(s, true);
}

static void after_success(const struct attempt_step *s)
{
    struct attempt *a = s->a;
    const uint64_t ms = time_to_second_verify_ms(s);

    if (ms == 0) {
        after_last_success(s);
        return;
    }
    a->verify.is_second = true;
    a->verify.run_began_ms = a->verify.n_failed = 0;
    if (a->stop != STOP_NONE) {
        attempt_stop_verifying(s);
        return;
    }
    attempt_wait_in(s, ATTEMPT_SETTLING, ms);
    /* Only a wait that other hosts depend on shows in the status. Reporting each short wait
     * would double the writes of a fleet. */
    if (settles_for_other_hosts(s)) {
        attempt_show_progress(s, SERVICE_RELOADING, "the change settles on this host");
    }
}

static bool may_reload_again(const struct attempt_step *s)
{
    if (s->event->command.is_proven || s->facts->policy.is_restart) {
        return false;
    }
    return s->a->has_reloaded && !s->a->verify.is_second;
}

/* A service may need a moment until it answers, so verify is repeated until the judge gives up. */
void attempt_verify(const struct attempt_step *s)
{
    struct attempt *a = s->a;

    if (attempt_fails_judge(s, SIGNS)) {
        return;
    }
    if (!has_test(s)) {
        after_success(s);
        return;
    }
    if (a->verify.run_began_ms == 0) {
        a->verify.n_failed = 0;
        a->verify.reload_again_ms =
            may_reload_again(s) ? s->facts->now_ms + attempt_verify_timeout_ms(s) / 2 : 0;
    }
    attempt_start_test(s, attempt_has_verify(s) ? ATTEMPT_VERIFYING : ATTEMPT_CONFIRMING,
        attempt_verify_timeout_ms(s));
}

static void retry_verify(const struct attempt_step *s)
{
    struct attempt *a = s->a;
    const bool is_due =
        a->verify.reload_again_ms != 0 && s->facts->now_ms >= a->verify.reload_again_ms;

    if (is_due && !s->event->command.timed_out) {
        a->verify.reload_again_ms = 0;
        /* Repeat the reload, since HAProxy misses a signal while it still handles the previous
         * signal. */
        attempt_reload(s);
        return;
    }
    if (a->verify.n_failed == 0 && a->files != FILES_BACK) {
        /* Keep the reason now, since the agent may stop before the retries end. */
        attempt_keep_failure(s, SERVICE_VERIFY_FAILED);
    }
    attempt_wait_in(
        s, ATTEMPT_PAUSING, attempt_backoff_ms(s->memory, &verify_pauses, ++a->verify.n_failed));
}

static bool is_excused(const struct attempt_step *s, enum sign_id id)
{
    if (s->a->files == FILES_BACK) {
        return false;
    }
    return id == SIGN_VERIFY ? s->facts->excuses.verify : s->facts->excuses.instance;
}

/* An excused test is still retried until its timeout, so that the next host does not restart
 * before this host serves again. */
static bool has_had_its_time(const struct attempt_step *s, enum sign_id id)
{
    return s->event->command.is_final ||
        sign_has_lasted(&s->monitor->judge.signs[id], attempt_verify_timeout_ms(s));
}

static void excuse_failure(const struct attempt_step *s, enum sign_id id)
{
    finding_setf(&s->a->failure, SERVICE_VERIFY_FAILED, NULL, "%s fails: %s",
        id == SIGN_VERIFY ? "verify" : "the announced check",
        s->facts->hides_causes ? "see decree why" : s->event->reason.cause);
    s->a->verify.is_second = true;
    s->action->notices |= NOTICE_EXCUSED;
}

void attempt_after_verify(const struct attempt_step *s)
{
    struct attempt *a = s->a;
    const struct cycle_event *e = s->event;
    const enum sign_id id = a->state == ATTEMPT_CONFIRMING ? SIGN_INSTANCE : SIGN_VERIFY;
    /* A program that rejects its files may exit with 0. Its unit then looks stopped on purpose. */
    const bool ok = e->ok && !(e->command.found_stopped && attempt_blames_change(a));

    if (!ok && a->stop != STOP_NONE) { /* the run failed because the stopping agent canceled it */
        attempt_stop_verifying(s);
        return;
    }
    monitor_take_run_of_change(s->monitor, id,
        (struct sign_run){ok, e->command.timed_out, a->verify.run_began_ms, s->facts->now_ms},
        &e->reason);
    if (attempt_fails_judge(s, is_excused(s, id) ? SIGNS : id)) {
        return;
    }
    if (!ok && is_excused(s, id) && has_had_its_time(s, id)) {
        excuse_failure(s, id);
    } else if (!ok) {
        retry_verify(s);
        return;
    }
    a->is_unproven = a->is_unproven || e->command.found_stopped;
    if (a->state == ATTEMPT_CONFIRMING || !a->needs_instance) {
        after_success(s);
    } else if (a->stop != STOP_NONE) {
        attempt_stop_verifying(s);
    } else {
        attempt_start_test(s, ATTEMPT_CONFIRMING, attempt_verify_timeout_ms(s));
    }
}
