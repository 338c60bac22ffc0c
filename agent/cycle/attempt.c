/* A host that has failed before a change cannot judge the change. So it first runs a control:
 * verify before the swap, and a failed check again with the present files. In an apply, the
 * policy brings the result of that control.
 *
 * A reload often returns while the old process still answers, so the first success of verify proves
 * nothing. The previous files stay at hand until a second success. */
#include "attempt.h"

#include <inttypes.h>

#include "log.h"
#include "shell_word.h"
#include "splitmix.h"

enum {
    /* Newer values end a check after this time, or after twice the time of the last check. So a
     * slow check still ends while values change all the time. */
    CHECK_GRACE_MS = 2000,
    /* A control without a turn: verify may hang on the dead backend that the change removes. */
    LOCAL_PROBE_MS = 700,
    YIELD_MS = 2000,
    RELOAD_LONG_MS = 10 * 1000, /* a longer reload shows in the status */
};

/* Between two tries of verify. nginx needs some milliseconds to change over. */
static const struct backoff verify_pauses = {10, 250};

#define TO(state) (1U << ATTEMPT_##state)
#define TO_PROBE (TO(PROBING) | TO(READY) | TO(SWAPPING))
#define TO_TELL (TO(DRAINING) | TO(YIELDING))
#define TO_SWAP (TO(SAMPLING) | TO_PROBE | TO_TELL)
#define TO_SUCCESS (TO(SETTLING) | TO(ACCEPTING))
#define TO_VERIFY (TO(VERIFYING) | TO(CONFIRMING) | TO_SUCCESS | TO(REFUSING))
#define TO_UNDO (TO(RESTORING) | TO(REAPPLYING))
#define TO_FAILURE (TO_UNDO | TO(REFUSING))
#define TO_RETRY (TO(PAUSING) | TO(RELOADING))

/* The legal moves. Each state may also end the attempt. */
static const struct {
    const char *name;
    unsigned moves;
} states[] = {
    [ATTEMPT_NEW] = {"new", TO(CHECKING) | TO(CLAIMING) | TO_SWAP},
    [ATTEMPT_CHECKING] = {"checking", TO(CLAIMING) | TO(CONTROLLING) | TO_SWAP | TO(RESTORING)},
    [ATTEMPT_CLAIMING] = {"claiming", TO(CONTROLLING) | TO_SWAP},
    [ATTEMPT_CONTROLLING] = {"controlling", TO(REFUSING)},
    [ATTEMPT_SAMPLING] = {"sampling", TO_PROBE},
    [ATTEMPT_PROBING] = {"probing", TO_PROBE},
    [ATTEMPT_READY] = {"ready", TO(SWAPPING)},
    [ATTEMPT_SWAPPING] = {"swapping", TO(CHECKING) | TO_TELL},
    [ATTEMPT_DRAINING] = {"draining", TO(YIELDING)},
    [ATTEMPT_YIELDING] = {"yielding", TO(RELOADING) | TO_VERIFY | TO_UNDO},
    [ATTEMPT_RELOADING] = {"reloading", TO_VERIFY | TO(DIAGNOSING) | TO_UNDO},
    [ATTEMPT_VERIFYING] = {"verifying", TO_VERIFY | TO_RETRY | TO_UNDO},
    [ATTEMPT_CONFIRMING] = {"confirming", TO_SUCCESS | TO_RETRY | TO_FAILURE},
    [ATTEMPT_PAUSING] = {"pausing", TO(VERIFYING) | TO(CONFIRMING) | TO_FAILURE},
    [ATTEMPT_SETTLING] = {"settling", TO(VERIFYING) | TO(CONFIRMING) | TO_SUCCESS | TO_UNDO},
    [ATTEMPT_DIAGNOSING] = {"diagnosing", TO(REFUSING) | TO(REAPPLYING)},
    [ATTEMPT_ACCEPTING] = {"accepting", 0},
    [ATTEMPT_RESTORING] = {"restoring", TO_TELL | TO(CONTROLLING) | TO(REFUSING)},
    [ATTEMPT_REFUSING] = {"refusing", 0},
    [ATTEMPT_REAPPLYING] = {"reapplying", 0},
    [ATTEMPT_DONE] = {"done", 0},
};
_Static_assert(ARRAY_SIZE(states) == ATTEMPT_DONE + 1, "each state has a row");

static void move(const struct attempt_step *s, enum attempt_state to, enum cycle_work work)
{
    decree_assert(s->a->state != ATTEMPT_DONE);
    decree_assert(to == ATTEMPT_DONE || (states[s->a->state].moves >> to & 1) != 0);
    log_debug("state=%s service=%s", states[to].name, s->facts->service);
    s->a->state = to;
    s->a->deadline_ms = 0;
    s->action->work = work;
}

static void wait_in(const struct attempt_step *s, enum attempt_state state, uint64_t ms)
{
    move(s, state, WORK_NONE);
    s->a->deadline_ms = s->facts->now_ms + ms;
}

static void end(const struct attempt_step *s, enum attempt_end how)
{
    move(s, ATTEMPT_DONE, WORK_NONE);
    s->a->end = how;
}

static void fail(const struct attempt_step *s, enum service_state state, const char *summary)
{
    s->a->failure.state = state;
    s->a->summary = summary;
    end(s, END_FAILED);
}

static bool has_files(const struct attempt *a)
{
    return a->staged.as != STAGED_NONE;
}

static void keep_failure(const struct attempt_step *s, enum service_state state)
{
    finding_set(&s->a->failure, state, &s->event->reason);
}

static void show_progress(const struct attempt_step *s, enum service_state state, const char *text)
{
    finding_setf(&s->a->progress, state, NULL, "%s", text);
    s->action->notices |= NOTICE_STATUS;
}

/* ---- the verdict ---- */

static bool blames_change(const struct attempt *a)
{
    return a->health == HEALTH_UP || a->health == HEALTH_FALLEN;
}

/* The service works with its previous files. But it may have been down, and have started only now.
 */
static bool is_proof(const struct attempt_step *s)
{
    const struct attempt *a = s->a;

    if (a->check.has_failed) {
        return a->failure.state == SERVICE_CHECK_FAILED && !a->check.is_obsolete;
    }
    if (a->health == HEALTH_UP || s->facts->policy.is_single) {
        return true;
    }
    return !a->staged.is_owed && (a->staged.was_taken || !s->facts->has_reload);
}

static void refuse(const struct attempt_step *s, bool is_final, bool stays_down)
{
    move(s, ATTEMPT_REFUSING, WORK_REFUSE);
    s->a->is_final = is_final;
    s->action->refusal = is_final ? &s->a->failure.reason : NULL;
    s->action->stays_down = s->a->stays_down = stays_down;
}

static void conclude_working(const struct attempt_step *s)
{
    if (!s->a->check.has_failed) {
        s->memory->told = s->a->is_unproven ? TOLD_STOPPED : TOLD_WORKS;
    }
    if (s->a->files == FILES_BACK) {
        refuse(s, is_proof(s), false);
    } else if (has_files(s->a)) {
        move(s, ATTEMPT_ACCEPTING, WORK_ACCEPT);
    } else {
        end(s, END_TAKEN);
    }
}

/* The previous files fail as well. They stay if the change is to blame, so that the service can be
 * started. A service that was dead already has not judged the new files. */
static void conclude_down(const struct attempt_step *s)
{
    struct attempt *a = s->a;

    s->memory->told = a->health == HEALTH_DEAF ? TOLD_DEAF : TOLD_FAILS;
    if (!has_files(a)) {
        end(s, END_REFUSED);
    } else if (blames_change(a)) {
        finding_setf(&a->failure, a->failure.state, &a->failure.reason,
            "the service went down with %s change. Correct or revert the keys, then start it on "
            "that "
            "host and reload the agent (%s)",
            a->health == HEALTH_UP ? "this" : "an earlier", a->failure.reason.cause);
        refuse(s, a->health == HEALTH_UP, true);
    } else if (a->health == HEALTH_DEAF && !a->staged.is_owed && s->facts->is_awaited) {
        refuse(s, false, true); /* the next canary decides */
    } else {
        move(s, ATTEMPT_REAPPLYING, WORK_REAPPLY);
    }
}

static void roll_back(const struct attempt_step *s)
{
    const struct finding *f = &s->a->failure;
    _cleanup_free_ char *sentence = reason_sentence(&f->reason, NULL);

    log_warn("%s, putting the previous files back: %s service=%s rev=%" PRId64,
        f->state == SERVICE_CHECK_FAILED        ? "the check refused the new files"
            : f->state == SERVICE_RELOAD_FAILED ? "the reload failed"
                                                : "the verification failed",
        sentence, s->facts->service, s->revision);
    move(s, ATTEMPT_RESTORING, WORK_RESTORE);
}

/* is_judged: false if a reload did not end by itself. This says nothing about the files, but it may
 * hang on the next host too. */
static void conclude_failing(const struct attempt_step *s, bool is_judged)
{
    const struct attempt *a = s->a;
    /* A service cannot start without its first files, so they stay. */
    bool has_previous = !a->staged.is_first || blames_change(a);

    if (a->files == FILES_BACK || !has_files(a)) {
        conclude_down(s);
    } else if (a->files == FILES_PRESENT) {
        fail(s, SERVICE_DOWN, "the service has still not taken its files");
    } else if (s->facts->policy.leaves_failure) {
        end(s, END_REFUSED);
    } else if (has_previous && (is_judged || blames_change(a))) {
        roll_back(s);
    } else {
        move(s, ATTEMPT_REAPPLYING, WORK_KEEP);
    }
}

static void after_refuse(const struct attempt_step *s)
{
    const struct attempt *a = s->a;

    if (a->is_final) {
        log_warn("%s, and the new ones are not tried again before something changes service=%s "
                 "rev=%" PRId64,
            a->stays_down
                ? "the service went down with the change: start it. Its previous files are back"
                : "the service works with its previous files again",
            s->facts->service, s->revision);
        end(s, END_REFUSED);
    } else if (a->stays_down || a->failure.state == SERVICE_BROKEN) {
        fail(s, a->stays_down ? SERVICE_DOWN : SERVICE_BROKEN,
            "cannot judge the new files, kept the previous ones");
    } else {
        if (a->is_told) {
            log_info("the service may only just have started, so the new files are tried once more "
                     "service=%s rev=%" PRId64,
                s->facts->service, s->revision);
        }
        end(s, END_AGAIN);
    }
}

/* ---- reload and verify ---- */

/* A version may bring files and their verify together, as with a new port. With this verify as the
 * control all hosts would look broken, and would take the files without a canary. */
static bool uses_former(const struct attempt *a)
{
    return a->asks_former && (a->files != FILES_NEW || a->turn != TURN_GIVEN);
}

static bool has_verify(const struct attempt_step *s)
{
    return uses_former(s->a) ? s->facts->former_verify_timeout_ms != 0 : s->facts->has_verify;
}

static uint64_t verify_timeout_ms(const struct attempt_step *s)
{
    return uses_former(s->a) && has_verify(s) ? s->facts->former_verify_timeout_ms
                                              : s->facts->verify_timeout_ms;
}

static void start_test(const struct attempt_step *s, enum attempt_state state, uint64_t timeout_ms)
{
    bool is_instance = state == ATTEMPT_SAMPLING || state == ATTEMPT_CONFIRMING;

    move(s, state, is_instance ? WORK_CHECK_INSTANCE : WORK_VERIFY);
    s->action->timeout_ms = timeout_ms;
    s->action->is_former = uses_former(s->a);
    s->a->verify.run_began_ms = s->facts->now_ms;
}

/* Live keys are not to blame for an old trouble, and must not be kept out by it. A version that is
 * given to a broken host has its excuse from the coordinator. */
static unsigned crashes_max(const struct attempt_step *s)
{
    const struct attempt *a = s->a;
    const struct attempt_policy *policy = &s->facts->policy;

    if (a->is_live_only || s->facts->is_retired) {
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

/* Asks the judge about crashes, and about this sign unless it is SIGNS. Returns whether the live
 * files have failed, and the attempt has moved on. */
static bool fails_judge(const struct attempt_step *s, enum sign_id id)
{
    struct attempt *a = s->a;
    struct judge_question q = {.occasion = OCCASION_CHANGE,
        .now_ms = s->facts->now_ms,
        .timeout_ms = s->event->command.is_final ? 0 : verify_timeout_ms(s),
        .excuses_flaps = a->is_live_only,
        .crashes = crashes_max(s)};

    if (id != SIGNS) {
        q.heeds[id] = true;
    }
    if (!judge_finds_failure(&s->monitor->judge, &q, a->files != FILES_BACK ? &a->failure : NULL)) {
        return false;
    }
    conclude_failing(s, true);
    return true;
}

/* A stop cuts the verification short. Files that have failed so far do not stay live, and no host
 * follows a canary without its second verify. */
static void stop_verifying(const struct attempt_step *s)
{
    const struct attempt *a = s->a;

    if (a->health == HEALTH_UP && a->verify.n_failed > 0 && a->files == FILES_NEW) {
        roll_back(s);
    } else if (a->verify.is_second && a->verify.n_failed == 0 && !s->facts->is_awaited) {
        conclude_working(s);
    } else {
        end(s, END_STOPPED);
    }
}

static void after_success(const struct attempt_step *s)
{
    struct attempt *a = s->a;
    bool is_tested = has_verify(s) || a->needs_instance;
    bool is_long = s->facts->settle_ms != 0 && a->turn == TURN_GIVEN && s->facts->is_awaited;
    uint64_t ms = is_long               ? s->facts->settle_ms
        : is_tested && !a->is_live_only ? s->facts->second_verify_ms
                                        : 0;

    s->action->notices |= NOTICE_UNDRAIN;
    if (ms == 0 || a->verify.is_second || a->files == FILES_BACK || a->is_unproven ||
        (a->stop != STOP_NONE && !is_tested)) {
        conclude_working(s);
        return;
    }
    a->verify.is_second = true;
    a->verify.run_began_ms = a->verify.n_failed = 0;
    if (a->stop != STOP_NONE) {
        stop_verifying(s);
        return;
    }
    wait_in(s, ATTEMPT_SETTLING, ms);
    if (is_long) { /* a report of each short wait would double the writes of a fleet */
        show_progress(s, SERVICE_RELOADING, "the change settles on this host");
    }
}

static bool may_reload_again(const struct attempt_step *s)
{
    if (s->event->command.is_proven || s->facts->policy.is_restart) {
        return false;
    }
    return s->a->is_told && !s->a->verify.is_second;
}

/* A service may need a moment until it answers, so verify is repeated until the judge gives up. */
static void verify(const struct attempt_step *s)
{
    struct attempt *a = s->a;

    if (fails_judge(s, SIGNS)) {
        return;
    }
    if (!has_verify(s) && !a->needs_instance) {
        after_success(s);
        return;
    }
    if (a->verify.run_began_ms == 0) {
        a->verify.n_failed = 0;
        a->verify.reload_again_ms =
            may_reload_again(s) ? s->facts->now_ms + verify_timeout_ms(s) / 2 : 0;
    }
    start_test(s, has_verify(s) ? ATTEMPT_VERIFYING : ATTEMPT_CONFIRMING, verify_timeout_ms(s));
}

/* Without its files, a service may well fail to reload. */
static bool ignores_reload(const struct attempt_step *s)
{
    return s->facts->is_retired && s->a->files != FILES_BACK;
}

/* A service which has never run, or has lost its files in a reboot, was not stopped by anybody. */
static bool only_follows_live_keys(const struct attempt *a)
{
    return a->is_live_only && a->staged.was_taken && !a->staged.is_first;
}

static void reload(const struct attempt_step *s)
{
    struct attempt_memory *m = s->memory;

    move(s, ATTEMPT_RELOADING, WORK_RELOAD);
    s->action->is_back = s->a->files == FILES_BACK;
    s->action->is_live = only_follows_live_keys(s->a) && !s->a->is_told;
    s->a->is_told = true;
    s->a->deadline_ms = s->facts->now_ms + RELOAD_LONG_MS;
    m->reloads_ms[m->n_reloads++ % ATTEMPT_RESTARTS_MAX] = s->facts->now_ms;
}

static void retry_verify(const struct attempt_step *s)
{
    struct attempt *a = s->a;
    const bool is_due =
        a->verify.reload_again_ms != 0 && s->facts->now_ms >= a->verify.reload_again_ms;

    if (is_due && !s->event->command.timed_out) {
        a->verify.reload_again_ms = 0;
        reload(s); /* HAProxy misses a signal while it still handles the previous signal */
        return;
    }
    if (a->verify.n_failed == 0 && a->files != FILES_BACK) { /* a stop may cut the retries short */
        keep_failure(s, SERVICE_VERIFY_FAILED);
    }
    wait_in(
        s, ATTEMPT_PAUSING, attempt_backoff_ms(s->memory, &verify_pauses, ++a->verify.n_failed));
}

static void after_verify(const struct attempt_step *s)
{
    struct attempt *a = s->a;
    const struct cycle_event *e = s->event;
    const enum sign_id id = a->state == ATTEMPT_CONFIRMING ? SIGN_INSTANCE : SIGN_VERIFY;
    /* A program that rejects its files may exit with 0. Its unit then looks stopped on purpose. */
    const bool ok = e->ok && !(e->command.found_stopped && blames_change(a));

    if (!ok && a->stop != STOP_NONE) { /* the stop has ended this run */
        stop_verifying(s);
        return;
    }
    monitor_take_run_of_change(s->monitor, id,
        (struct sign_run){ok, e->command.timed_out, a->verify.run_began_ms, s->facts->now_ms},
        &e->reason);
    if (fails_judge(s, id)) {
        return;
    }
    if (!ok) {
        retry_verify(s);
        return;
    }
    a->is_unproven = a->is_unproven || e->command.found_stopped;
    if (a->state == ATTEMPT_CONFIRMING || !a->needs_instance) {
        after_success(s);
    } else if (a->stop != STOP_NONE) {
        stop_verifying(s);
    } else {
        start_test(s, ATTEMPT_CONFIRMING, verify_timeout_ms(s));
    }
}

static void after_failed_reload(const struct attempt_step *s)
{
    const struct attempt *a = s->a;
    const struct cycle_event *e = s->event;

    if (a->files != FILES_BACK) {
        keep_failure(s, SERVICE_RELOAD_FAILED);
    }
    if (a->files != FILES_BACK && has_files(a)) {
        conclude_failing(s, !e->command.timed_out && !e->command.has_no_result);
    } else if (a->health == HEALTH_UP && has_verify(s) && a->stop == STOP_NONE) {
        start_test(s, ATTEMPT_DIAGNOSING, verify_timeout_ms(s));
    } else {
        conclude_down(s);
    }
}

static void after_reload(const struct attempt_step *s)
{
    struct attempt *a = s->a;
    const struct cycle_event *e = s->event;
    const bool is_spared = only_follows_live_keys(a) && a->files != FILES_BACK;

    a->is_unproven = e->command.found_stopped;
    if (a->was_crashing && !a->is_live_only) { /* the previous process has lived until now */
        judge_forget_crashes(&s->monitor->judge);
    }
    if (!e->ok && !ignores_reload(s)) {
        after_failed_reload(s);
    } else if (a->is_unproven && (s->facts->policy.is_restart || is_spared)) {
        conclude_working(s);
    } else if (a->stop != STOP_NONE && (has_verify(s) || a->needs_instance)) {
        stop_verifying(s);
    } else {
        verify(s);
    }
}

/* A stop still reloads the previous files. For all other files, the record owes the reload. */
static bool stops_before_reload(const struct attempt_step *s)
{
    const struct attempt *a = s->a;

    return a->stop == STOP_ABANDONS ||
        (a->stop == STOP_ASKED && (a->files != FILES_BACK || !s->facts->has_reload));
}

static void yield(const struct attempt_step *s)
{
    move(s, ATTEMPT_YIELDING, WORK_YIELD);
    s->a->deadline_ms = s->facts->now_ms + YIELD_MS;
}

/* Live keys reach all hosts at once, and must not wait. */
static bool needs_drain(const struct attempt_step *s)
{
    return s->facts->drains && s->a->stop == STOP_NONE && !s->a->is_live_only;
}

/* Tells the service of its live files. */
static void tell(const struct attempt_step *s)
{
    s->memory->told = TOLD_FAILS;
    s->a->verify.run_began_ms = 0;
    s->a->verify.is_second = false;
    if (needs_drain(s)) {
        move(s, ATTEMPT_DRAINING, WORK_DRAIN);
    } else {
        yield(s);
    }
}

static void after_yield(const struct attempt_step *s)
{
    const struct judge_question crashes = {.now_ms = s->facts->now_ms, .crashes = JUDGE_CRASHES};

    s->a->was_crashing = judge_finds_failure(&s->monitor->judge, &crashes, NULL);
    monitor_expect_reload(s->monitor, s->a->is_live_only);
    if (stops_before_reload(s)) {
        end(s, END_STOPPED);
    } else if (s->facts->has_reload) {
        reload(s);
    } else {
        verify(s);
    }
}

/* A restart may take minutes, so the agent ends no reload. The operator decides. */
static void report_long_reload(const struct attempt_step *s)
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
    show_progress(s, SERVICE_RELOADING, text != NULL ? text : "the reload is still running");
}

/* ---- the controls of the service ---- */

static uint64_t probe_timeout_ms(const struct attempt_step *s)
{
    return s->a->turn == TURN_GIVEN ? verify_timeout_ms(s)
                                    : MIN(verify_timeout_ms(s), (uint64_t)LOCAL_PROBE_MS);
}

static void swap(const struct attempt_step *s)
{
    if (s->facts->policy.waits_before_swap) {
        move(s, ATTEMPT_READY, WORK_NONE);
    } else {
        move(s, ATTEMPT_SWAPPING, WORK_SWAP);
    }
}

static void swap_with_health(const struct attempt_step *s, bool is_up)
{
    struct attempt *a = s->a;

    s->memory->is_broken = !is_up;
    s->action->notices |= NOTICE_HEALTH;
    if (is_up ? a->role == ROLE_UNJUDGED : a->role == ROLE_CANARY && !a->is_unstarted) {
        end(s, END_AGAIN); /* the turn was given to a host with the other health */
        return;
    }
    /* Without a test, "up" is a guess. It counts only if other hosts wait, or just after another
     * cycle: a wrong guess then holds a good change, and the opposite guess would hand a deadly
     * change to the next host. */
    if (is_up &&
        (has_verify(s) || a->needs_instance || s->facts->is_awaited ||
            (a->role == ROLE_CANARY && a->follows_cycle))) {
        a->health = HEALTH_UP;
    } else if (a->role == ROLE_REFUSER) {
        a->health = HEALTH_FALLEN;
    }
    move(s, ATTEMPT_SWAPPING, WORK_SWAP);
}

/* A canary has not been seen down. It owes a reload only if a restart has cut its turn, and a test
 * may then fail because of its own change. */
static bool is_turn_cut(const struct attempt *a)
{
    return a->staged.is_owed && a->role == ROLE_CANARY && a->staged.was_taken;
}

/* A failed instance then says nothing about the present files. */
static bool runs_untested_files(const struct attempt_step *s)
{
    if (s->a->role == ROLE_REFUSER) {
        return s->a->staged.is_owed;
    }
    return is_turn_cut(s->a) || (s->a->role == ROLE_CANARY && s->memory->was_turn_cut);
}

static bool needs_control(const struct attempt_step *s)
{
    return s->facts->has_rollout && (!s->a->is_unstarted || s->facts->has_verify);
}

static void probe(const struct attempt_step *s)
{
    const struct attempt *a = s->a;

    if (!needs_control(s)) {
        swap(s);
    } else if (has_verify(s)) {
        start_test(s, ATTEMPT_PROBING, probe_timeout_ms(s));
    } else {
        swap_with_health(s, !a->staged.is_owed || is_turn_cut(a));
    }
}

/* After a failed probe. A follower needs no guess: its canary has proven the new verify. */
static bool needs_former(const struct attempt_step *s)
{
    const struct attempt *a = s->a;

    return (s->facts->has_former || a->staged.lacks_stamp) && !a->is_unstarted &&
        (s->facts->former_verify_timeout_ms != 0 || a->turn != TURN_GIVEN ||
            a->role != ROLE_FOLLOWER);
}

static void after_probe(const struct attempt_step *s)
{
    struct attempt *a = s->a;
    const struct cycle_event *e = s->event;

    if (!a->asks_former && !e->ok && needs_former(s)) {
        a->asks_former = true;
        probe(s);
        return;
    }
    s->action->notices |= a->asks_former ? 0 : NOTICE_NO_FORMER;
    if (e->command.timed_out && a->turn != TURN_GIVEN) {
        move(s, ATTEMPT_SWAPPING, WORK_SWAP);
        return;
    }
    if (e->ok) {
        finding_clear(&s->memory->unsound);
    } else {
        finding_setf(&s->memory->unsound, SERVICE_BROKEN, &e->reason,
            "verify fails with the present files: %s", e->reason.cause);
    }
    swap_with_health(s, e->ok && !e->command.found_stopped);
}

/* ---- checks ---- */

static void refuse_by_check(const struct attempt_step *s)
{
    if (s->a->files == FILES_BACK) {
        conclude_working(s); /* the service has not seen the new files */
    } else if (s->a->check.is_obsolete) {
        end(s, END_AGAIN);
    } else {
        fail(s, s->a->failure.state, "the check refused the new files, kept the previous ones");
    }
}

static void control_check(const struct attempt_step *s)
{
    const struct attempt *a = s->a;

    if (a->turn != TURN_GIVEN || a->staged.is_first || a->check.is_obsolete ||
        a->stop != STOP_NONE) {
        refuse_by_check(s);
    } else {
        move(s, ATTEMPT_CONTROLLING, WORK_CONTROL);
    }
}

/* The result of the checks counts only in the turn of this host. */
static void before_swap(const struct attempt_step *s)
{
    const struct attempt *a = s->a;

    if (a->stop != STOP_NONE || a->turn == TURN_LOST) {
        end(s, a->stop != STOP_NONE ? END_STOPPED : END_AGAIN);
    } else if (a->turn == TURN_CLAIMED) {
        move(s, ATTEMPT_CLAIMING, WORK_NONE);
    } else if (a->check.has_failed) {
        control_check(s);
    } else if (a->check.is_empty && a->staged.is_owed) {
        tell(s);
    } else if (a->check.is_empty) {
        end(s, END_TAKEN);
    } else if (s->facts->policy.knows_health) {
        swap(s);
    } else if (s->facts->has_instance) {
        start_test(s, ATTEMPT_SAMPLING, probe_timeout_ms(s));
    } else {
        probe(s);
    }
}

static void after_check(const struct attempt_step *s)
{
    struct attempt *a = s->a;
    const struct cycle_event *e = s->event;

    s->memory->check_took_ms = e->command.timed_out ? 0 : s->facts->now_ms - a->check.began_ms;
    a->check.has_failed = !e->ok;
    a->check.has_late = e->check.has_late_checks;
    a->check.is_empty = e->check.is_empty;
    a->check.is_obsolete = a->check.is_obsolete && !e->ok;
    if (!e->ok) {
        keep_failure(s, SERVICE_CHECK_FAILED);
    }
    if (a->files == FILES_PRESENT) {
        before_swap(s);
    } else if (e->ok) {
        tell(s);
    } else {
        roll_back(s);
    }
}

static void review_check(const struct attempt_step *s)
{
    struct attempt *a = s->a;
    uint64_t at_ms =
        a->check.began_ms + MAX(2 * s->memory->check_took_ms, (uint64_t)CHECK_GRACE_MS);

    a->deadline_ms = s->facts->now_ms < at_ms ? at_ms : 0;
    s->action->notices |= a->deadline_ms == 0 ? NOTICE_REVIEW : 0;
}

/* ---- steps ---- */

static void after_swap(const struct attempt_step *s)
{
    s->a->files = FILES_NEW;
    if (s->a->check.has_late) {
        move(s, ATTEMPT_CHECKING, WORK_CHECK_LATE);
    } else {
        tell(s);
    }
}

static void after_restore(const struct attempt_step *s)
{
    s->a->files = FILES_BACK;
    s->a->asks_former = s->a->asks_former || s->a->staged.lacks_stamp;
    if (s->a->check.has_failed) {
        control_check(s);
    } else {
        tell(s);
    }
}

/* Returns whether the job has failed. */
static bool fails_to_write(const struct attempt_step *s, const char *summary)
{
    if (!s->event->ok) {
        keep_failure(s, SERVICE_WRITE_FAILED);
        fail(s, SERVICE_WRITE_FAILED, summary);
    }
    return !s->event->ok;
}

static void after_work(const struct attempt_step *s)
{
    struct attempt *a = s->a;
    const struct cycle_event *e = s->event;
    bool is_test = a->state <= ATTEMPT_PROBING || a->state == ATTEMPT_DIAGNOSING;

    if (is_test && a->stop != STOP_NONE) {
        end(s, END_STOPPED);
        return;
    }
    switch (a->state) {
    case ATTEMPT_CHECKING:
        if (!e->check.is_unwritten || !fails_to_write(s, "cannot write the files for the check")) {
            after_check(s);
        }
        break;
    case ATTEMPT_CONTROLLING:
        if (!e->ok) {
            finding_setf(&a->failure, SERVICE_BROKEN, &e->reason,
                "the check fails with the present files too: %s", e->reason.cause);
        }
        refuse_by_check(s);
        break;
    case ATTEMPT_SAMPLING:
        a->needs_instance = e->ok || runs_untested_files(s);
        probe(s);
        break;
    case ATTEMPT_PROBING:
        after_probe(s);
        break;
    case ATTEMPT_SWAPPING:
        if (!fails_to_write(s, "cannot put the new files in place")) {
            after_swap(s);
        }
        break;
    case ATTEMPT_DRAINING:
        yield(s);
        break;
    case ATTEMPT_YIELDING:
        after_yield(s);
        break;
    case ATTEMPT_RELOADING:
        after_reload(s);
        break;
    case ATTEMPT_VERIFYING:
    case ATTEMPT_CONFIRMING:
        after_verify(s);
        break;
    case ATTEMPT_DIAGNOSING:
        a->health = e->ok && !e->command.found_stopped ? HEALTH_DEAF : a->health;
        conclude_down(s);
        break;
    case ATTEMPT_ACCEPTING:
        if (!fails_to_write(s, "cannot record the new files")) {
            s->action->notices |= uses_former(a) ? 0 : NOTICE_NO_FORMER;
            end(s, END_TAKEN);
        }
        break;
    case ATTEMPT_RESTORING:
        if (!fails_to_write(s, "cannot put the previous files back")) {
            after_restore(s);
        }
        break;
    case ATTEMPT_REFUSING:
        after_refuse(s);
        break;
    case ATTEMPT_REAPPLYING:
        if (!fails_to_write(s, "cannot put the new files in place again")) {
            fail(s, SERVICE_DOWN,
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
        decree_fatal("an attempt has no work in the state %s", states[a->state].name);
    }
}

/* A stop waits for jobs and reloads, and for nothing else. */
static void on_stop(const struct attempt_step *s)
{
    const unsigned tests = TO(CHECKING) | TO(CONTROLLING) | TO(SAMPLING) | TO(PROBING) |
        TO(DRAINING) | TO(VERIFYING) | TO(CONFIRMING) | TO(DIAGNOSING);
    enum attempt_state state = s->a->state;

    if ((tests >> state & 1) != 0) {
        s->action->notices |= NOTICE_CANCEL;
    } else if (state == ATTEMPT_PAUSING || state == ATTEMPT_SETTLING) {
        stop_verifying(s);
    } else if (state == ATTEMPT_CLAIMING || state == ATTEMPT_READY) {
        before_swap(s);
    } else if (state == ATTEMPT_YIELDING) {
        after_yield(s);
    } else if (state == ATTEMPT_RELOADING && s->a->stop == STOP_ABANDONS) {
        /* A reload that restarts the agent would be repeated for ever otherwise. */
        s->action->notices |= NOTICE_ABANDON;
        conclude_working(s);
    }
}

static void on_timer(const struct attempt_step *s)
{
    enum attempt_state state = s->a->state;

    if (state == ATTEMPT_PAUSING || state == ATTEMPT_SETTLING) {
        verify(s);
    } else if (state == ATTEMPT_YIELDING) {
        after_yield(s);
    } else if (state == ATTEMPT_RELOADING) {
        report_long_reload(s);
    }
}

static bool only_waits(const struct attempt *a)
{
    return ((TO(READY) | TO(YIELDING) | TO(PAUSING) | TO(SETTLING)) >> a->state & 1) != 0;
}

/* Ends the running command, and then the attempt. A reload gets some time. */
static void step_interrupted(const struct attempt_step *s)
{
    const struct attempt *a = s->a;
    const bool is_patient = a->deadline_ms != 0 || s->facts->policy.is_restart;

    if (s->event->kind == EVENT_DONE || only_waits(a)) {
        end(s, END_AGAIN);
    } else if (a->state == ATTEMPT_RELOADING && s->event->abandons) {
        s->action->notices |= NOTICE_ABANDON;
        end(s, END_AGAIN);
    } else if (a->state != ATTEMPT_RELOADING || !is_patient) {
        s->action->notices |= NOTICE_CANCEL;
    }
}

void attempt_step(const struct attempt_step *s, bool has_news)
{
    struct attempt *a = s->a;
    enum cycle_event_kind kind = s->event->kind;

    if (a->is_interrupted) {
        step_interrupted(s);
    } else if (kind == EVENT_SWAP && a->state == ATTEMPT_READY) {
        move(s, ATTEMPT_SWAPPING, WORK_SWAP);
    } else if (kind == EVENT_CRASH && a->state == ATTEMPT_SETTLING) {
        (void)fails_judge(s, SIGNS);
    } else if (kind == EVENT_DONE) {
        after_work(s);
    } else if (kind == EVENT_STOP || kind == EVENT_ABANDON) {
        on_stop(s);
    } else if (kind == EVENT_TIMER) {
        on_timer(s);
    } else if ((kind == EVENT_GO || kind == EVENT_LOST) && a->state == ATTEMPT_CLAIMING) {
        before_swap(s);
    } else if ((kind == EVENT_LOST || kind == EVENT_OBSOLETE) && a->state == ATTEMPT_CHECKING) {
        a->check.is_obsolete = a->check.is_obsolete || kind == EVENT_OBSOLETE;
        a->deadline_ms = 0;
        s->action->notices |= NOTICE_CANCEL;
    } else if (kind == EVENT_WAKE && s->event->has_live && a->state == ATTEMPT_SETTLING &&
        a->turn == TURN_GIVEN && a->role == ROLE_FOLLOWER && !a->is_newcomer &&
        !finding_is_set(&a->progress)) {
        verify(s); /* a canary has proven these files, and a dead backend must leave them */
    }
    if (a->state == ATTEMPT_CHECKING && has_news && !a->check.is_obsolete) {
        review_check(s);
    }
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
        end(s, END_AGAIN);
    } else if (a->staged.as == STAGED_SAME || !has_files(a)) {
        tell(s);
    } else if (a->staged.as == STAGED_SWAPPED) {
        after_swap(s);
    } else if (a->staged.as == STAGED_ACCEPTED) {
        a->files = FILES_NEW;
        s->action->notices |= NOTICE_NO_FORMER;
        end(s, END_TAKEN);
    } else if (s->facts->has_check && a->stop == STOP_NONE && a->turn != TURN_LOST) {
        move(s, ATTEMPT_CHECKING, WORK_CHECK);
        a->deadline_ms = s->facts->now_ms + CHECK_GRACE_MS; /* for news that have come already */
    } else {
        before_swap(s);
    }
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
