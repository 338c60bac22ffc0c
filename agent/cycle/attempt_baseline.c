/* The second phase finds the baseline: does the service work before the swap? A host that fails
 * already cannot judge a change. In an apply, the caller gives the health in struct attempt_policy.
 *
 * A verify that fails already does not undo a change of live keys. Otherwise, while one application
 * behind a proxy is down, each change would be rolled back, and the proxy would keep the dead
 * backends of all other applications. */
#include "attempt_phases.h"

/* A slow test has not failed, so it gets its whole timeout. But a test that keeps hanging must not
 * delay each change of backends. For URLs, the runner applies this rule to each page. */
static bool is_known_to_hang(const struct attempt_step *s, enum sign_id id, uint64_t at_ms)
{
    if (id == SIGN_VERIFY && s->facts->has_pages) {
        return false;
    }
    return at_ms < s->monitor->judge.signs[id].hangs_until_ms;
}

static bool is_cut_short(const struct attempt_step *s, enum sign_id id, uint64_t began_ms)
{
    const bool is_urgent = s->a->is_live_only || s->a->turn != TURN_GIVEN;

    return is_urgent && is_known_to_hang(s, id, began_ms);
}

uint64_t attempt_baseline_timeout_ms(const struct attempt_step *s, enum sign_id id)
{
    const uint64_t ms = attempt_verify_timeout_ms(s);

    return is_cut_short(s, id, s->facts->now_ms) ? MIN(ms, (uint64_t)ATTEMPT_HANGING_TEST_MS) : ms;
}

/* Tells the monitor whether the test hangs. A timeout of a shortened run is not reported, since
 * the test may only be slow. */
static void note_hang(const struct attempt_step *s, enum sign_id id)
{
    const bool timed_out = s->event->command.timed_out;

    if (!timed_out || !is_cut_short(s, id, s->a->verify.run_began_ms)) {
        monitor_take_baseline(s->monitor, id, timed_out, s->facts->now_ms);
    }
}

static void swap(const struct attempt_step *s)
{
    if (s->facts->policy.waits_before_swap) {
        attempt_move(s, ATTEMPT_READY, WORK_NONE);
    } else {
        attempt_write(s, ATTEMPT_SWAPPING);
    }
}

/* Returns whether to believe that the service was up before the swap. Without a health test, this
 * is only a guess. The attempt accepts the guess if other hosts wait, or on a canary just after
 * another round. At worst it then holds a good change, whereas assuming "down" could hand a harmful
 * change to the next host. */
static bool trusts_health(const struct attempt_step *s)
{
    if (attempt_has_verify(s) || s->a->needs_instance) {
        return true;
    }
    return s->facts->is_awaited || (s->a->role == ROLE_CANARY && s->a->follows_cycle);
}

static void swap_with_health(const struct attempt_step *s, bool is_up)
{
    struct attempt *a = s->a;

    s->memory->is_broken = !is_up;
    s->action->notices |= NOTICE_HEALTH;
    if (is_up ? a->role == ROLE_UNJUDGED : a->role == ROLE_CANARY && !a->is_unstarted) {
        /* The rollout chose the role for a host that it believed to be broken, or healthy. The test
         * has shown the opposite, so the host must ask for a role again. */
        attempt_finish(s, END_AGAIN);
        return;
    }
    if (is_up && trusts_health(s)) {
        a->health = HEALTH_UP;
    } else if (a->role == ROLE_REFUSER) {
        a->health = HEALTH_FALLEN;
    }
    attempt_write(s, ATTEMPT_SWAPPING);
}

/* Returns whether the agent restarted in the middle of its turn as a canary. A canary was
 * healthy when it was chosen, so a pending reload can only come from the interrupted turn. A
 * health test may then fail because of the change itself. */
static bool is_turn_cut(const struct attempt *a)
{
    return a->staged.needs_reload && a->role == ROLE_CANARY && a->staged.was_taken;
}

/* Returns whether the service may run unverified files. A failing instance then does not show
 * that the service was down before the change. */
static bool runs_untested_files(const struct attempt_step *s)
{
    if (s->a->role == ROLE_REFUSER) {
        return s->a->staged.needs_reload;
    }
    return is_turn_cut(s->a) || (s->a->role == ROLE_CANARY && s->memory->was_turn_cut);
}

/* Returns whether the attempt must find the health before the swap, which the verdict for a
 * rollout needs. */
static bool needs_health(const struct attempt_step *s)
{
    if (s->facts->policy.knows_health || !s->facts->has_rollout) {
        return false;
    }
    return !s->a->is_unstarted || s->facts->has_verify;
}

/* A change of live keys may ignore an already failing verify. The first files of a service never
 * do: they must pass. */
static bool may_skip_verify(const struct attempt *a)
{
    return a->is_live_only && !a->staged.is_first && a->staged.revision != 0;
}

static bool needs_verify(const struct attempt_step *s)
{
    if (!attempt_has_verify(s)) {
        return false;
    }
    if (may_skip_verify(s->a)) {
        return true;
    }
    if (s->facts->policy.knows_health) {
        return s->facts->has_pages && s->facts->policy.waits_before_swap;
    }
    return needs_health(s) || s->facts->has_pages;
}

void attempt_find_baseline(const struct attempt_step *s)
{
    const struct attempt *a = s->a;

    if (a->replaces_defaults) {
        swap(s);
        return;
    }
    if (needs_verify(s)) {
        attempt_start_test(s, ATTEMPT_BASELINE, attempt_baseline_timeout_ms(s, SIGN_VERIFY));
    } else if (needs_health(s)) {
        swap_with_health(s, !a->staged.needs_reload || is_turn_cut(a));
    } else {
        swap(s);
    }
}

/* The new verify may fail only because the new files are not in place yet. Returns whether to
 * repeat the baseline with the previous definition. A follower skips this if the previous
 * definition has no verify, since its canary has tested the new verify. */
static bool needs_former(const struct attempt_step *s)
{
    const struct attempt *a = s->a;

    if (a->asks_former || a->is_unstarted || !needs_health(s)) {
        return false;
    }
    if (!s->facts->has_former && !a->staged.lacks_stamp) {
        return false;
    }
    return s->facts->former_verify_timeout_ms != 0 || a->turn != TURN_GIVEN ||
        a->role != ROLE_FOLLOWER;
}

void attempt_after_sample(const struct attempt_step *s)
{
    note_hang(s, SIGN_INSTANCE);
    s->a->needs_instance = s->event->ok || runs_untested_files(s);
    attempt_find_baseline(s);
}

void attempt_after_baseline(const struct attempt_step *s)
{
    struct attempt *a = s->a;
    const struct cycle_event *e = s->event;
    const bool is_up = e->ok && !e->command.found_stopped;

    note_hang(s, SIGN_VERIFY);
    if (!e->ok && needs_former(s)) {
        a->asks_former = true;
        attempt_find_baseline(s);
        return;
    }
    a->skips_verify = may_skip_verify(a) && !is_up;
    if (!needs_health(s)) {
        swap(s);
        return;
    }
    s->action->notices |= a->asks_former ? 0 : NOTICE_NO_FORMER;
    if (e->command.timed_out && a->turn != TURN_GIVEN) {
        attempt_write(s, ATTEMPT_SWAPPING);
        return;
    }
    if (e->ok) {
        finding_clear(&s->memory->why_broken);
    } else {
        finding_setf(&s->memory->why_broken, SERVICE_BROKEN, &e->reason,
            "verify fails before the change: %s", e->reason.cause);
    }
    swap_with_health(s, is_up);
}
