/* The transitions of a reconciler:
 *
 *   IDLE ──wake──> QUIET ──timer──> (render) ──> STAGING ──same, nothing owed──> IDLE
 *                                     │  ^          │ └──same, a reload is owed──> RELOADING
 *                       host names    v  │          v
 *                                  RESOLVING     CHECKING ──refused──> BACKOFF ──timer──> QUIET
 *                                                   │ passed
 *                                                   v
 *                                                SWAPPING ──> RELOADING ──> VERIFYING ──> ACCEPTING
 *                                                                 │ failed      │ failed       │
 *                                                                 v             v              v
 *   refused: IDLE <── REFUSING <──ok── RELOADING, VERIFYING <── RESTORING <─────┘             IDLE
 *   unknown: BACKOFF <── REAPPLYING <──failed──┘
 *
 * MARKING comes before STAGING if a file is new (reconciler_secrets.c). GROWING is like RESOLVING,
 * for keys with computed names (reconciler_growth.c).
 *
 * In a rollout, STAGING only compares at first, and ASKING waits for the turn of this host
 * (reconciler_turn.c). Then STAGING runs again. A canary goes on as soon as it has claimed the
 * turn, and CLAIMING waits for the answer after CHECKING. CONTROLLING and PROBING find out
 * whether the host works without the change (reconciler_check.c).
 *
 * Steps without a command are left out. Jobs touch files and run on a worker thread; commands are
 * processes; the loop never waits. Where checks have no mount namespace, a check that does not name
 * {{.src}} follows SWAPPING, and its failure leads to RESTORING and REFUSING without a reload.
 *
 * The service with the previous files tells a wrong file from a service that is down: only if the
 * previous files work, the new ones are refused. But a service that was up in PROBING has died of
 * the new files: REFUSING then takes the place of REAPPLYING. */
#include <inttypes.h>

#include "backoff.h"
#include "clock.h"
#include "log.h"
#include "reconciler_impl.h"
#include "shell_word.h"
#include "unit_job.h"

#define VICTIM_REMEDY "Correct or revert the keys, then start it on that host and reload the agent"

enum { RELOAD_LONG_MS = 10 * 1000 }; /* a longer reload shows in the status */
enum { YIELD_MS = 5, YIELDS_MAX = 400 };

static const char *const state_names[] = {"idle", "quiet", "resolving", "growing", "marking",
    "staging", "asking", "checking", "controlling", "claiming", "probing", "swapping", "yielding",
    "reloading", "verifying", "pausing", "accepting", "restoring", "refusing", "reapplying",
    "backoff", "stopped"};
_Static_assert(ARRAY_SIZE(state_names) == STATE_STOPPED + 1, "every state has a name");

void reconciler_set_state(struct reconciler *r, enum reconciler_state to)
{
    decree_assert(r->state != STATE_STOPPED);
    log_debug("state=%s service=%s rev=%" PRId64, state_names[to], r->s->name, r->revision);
    r->state = to;
}

/* ---- jobs, commands, timers ---- */

static void run_job(uv_work_t *work)
{
    struct reconciler *r = container_of(work, struct reconciler, work);

    r->job_rc = r->job(&r->change, &r->job_err);
}

static void on_job_done(uv_work_t *work, int status)
{
    decree_assert(status == 0); /* jobs are never canceled */
    reconciler_step(container_of(work, struct reconciler, work), EVENT_JOB);
}

void reconciler_start_job(struct reconciler *r, enum reconciler_state state,
    int (*job)(struct change *c, struct err *reterr))
{
    int rc;

    reconciler_set_state(r, state);
    err_clear(&r->job_err);
    r->job = job;
    rc = uv_queue_work(r->env.loop, &r->work, run_job, on_job_done);
    decree_assert(rc == 0);
}

static void on_timer(uv_timer_t *timer)
{
    reconciler_step(timer->data, EVENT_TIMER);
}

void reconciler_start_timer(struct reconciler *r, uint64_t ms)
{
    uv_update_time(r->env.loop);
    (void)uv_timer_start(&r->timer, on_timer, ms, 0);
}

void reconciler_on_command(struct service_command *command)
{
    reconciler_step(container_of(command, struct reconciler, command), EVENT_COMMAND);
}

/* ---- after the swap ---- */

static void start_reload(struct reconciler *r)
{
    reconciler_set_state(r, STATE_RELOADING);
    r->reloads_ms[r->n_reloads++ % ARRAY_SIZE(r->reloads_ms)] = clock_boot_ms();
    r->cycle.is_told = true;
    r->command.request.is_back = r->cycle.is_back;
    service_command_start(
        &r->command, r->s, &r->s->reload, NULL, NULL, NULL, reconciler_on_command);
    reconciler_start_timer(r, RELOAD_LONG_MS);
}

/* A service may need a moment until it answers, so verify is repeated until its time is over. */
static void start_verify(struct reconciler *r)
{
    uint64_t now = clock_boot_ms();
    struct command c = *reconciler_verify_command(r);

    if (r->cycle.verify_deadline_ms == 0) {
        r->cycle.verify_deadline_ms = now + c.timeout_ms;
        r->cycle.n_verifies = 0;
        r->cycle.reload_again_ms =
            r->cycle.is_told && !r->cycle.is_settling ? now + c.timeout_ms / 2 : 0;
    }
    c.timeout_ms = r->cycle.verify_deadline_ms > now ? r->cycle.verify_deadline_ms - now : 1;
    reconciler_set_state(r, STATE_VERIFYING);
    service_command_start(&r->command, r->s, &c, NULL, NULL, NULL, reconciler_on_command);
}

/* Whether the service refuses the new files, now that it works with the previous files. If nobody
 * knew before that it works with them, it may have been down, and have started only just now. */
static bool is_proof(const struct reconciler *r)
{
    if (!r->cycle.is_told) {
        return r->failure == SERVICE_CHECK_FAILED && !r->cycle.is_obsolete;
    }
    return r->cycle.health == HEALTH_UP || (!r->change.is_owed && r->change.record.taken_ms != 0);
}

/* Some mistakes show only after a while. The previous files stay at hand until then. */
static bool start_settle(struct reconciler *r)
{
    if (r->s->settle_ms == 0 || r->cycle.is_settling || r->cycle.is_back || r->cycle.is_unproven ||
        r->is_stopping || r->cycle.turn != TURN_GIVEN || !rollout_is_awaited(r->rollout)) {
        return false;
    }
    r->cycle.is_settling = true;
    r->cycle.verify_deadline_ms = 0;
    reconciler_set_state(r, STATE_PAUSING);
    reconciler_start_timer(r, r->s->settle_ms);
    reconciler_set_condition(r, SERVICE_RELOADING, "the change settles on this host");
    return true;
}

/* The service fails with all files. Is a change to blame? */
static bool blames_change(const struct reconciler *r)
{
    return r->cycle.health == HEALTH_UP || r->cycle.health == HEALTH_FALLEN;
}

/* The previous files stay, so that the service can be started. A service that was dead already has
 * not judged the new files, so they are tried again. */
static void refuse_while_down(struct reconciler *r)
{
    _cleanup_free_ char *cause = TAKE_PTR(r->why);

    r->why = xasprintf("the service went down with %s change. " VICTIM_REMEDY " (%s)",
        r->cycle.health == HEALTH_UP ? "this" : "an earlier", cause);
    r->change.why = r->cycle.health == HEALTH_UP ? r->why : NULL;
    r->change.stays_down = true;
    reconciler_start_job(r, STATE_REFUSING, change_refuse);
}

void reconciler_conclude(struct reconciler *r, bool works)
{
    /* A service cannot start without its first files, so they stay, unless their check fails. */
    bool can_go_back = r->cycle.is_swapped &&
        (!r->change.is_first || r->failure == SERVICE_CHECK_FAILED || r->cycle.health == HEALTH_UP);

    if (works && start_settle(r)) {
        return;
    }
    /* A reload that did not end by itself says nothing about the files. But it may hang on the next
     * host too. */
    if (!works && !blames_change(r) && r->failure == SERVICE_RELOAD_FAILED &&
        (r->command.timed_out || r->command.has_no_result)) {
        can_go_back = false;
    }

    r->change.taken_ms = r->status.reloaded_ms;
    r->change.why = r->cycle.is_back && !is_proof(r) ? NULL : r->why;
    if (works) {
        reconciler_start_job(r, r->cycle.is_back ? STATE_REFUSING : STATE_ACCEPTING,
            r->cycle.is_back ? change_refuse : change_accept);
    } else if (!can_go_back && !r->cycle.is_swapped) {
        reconciler_fail(r, SERVICE_DOWN, "the service has still not taken its files", r->why);
    } else if (r->cycle.is_back && blames_change(r)) {
        refuse_while_down(r);
    } else if (r->cycle.health == HEALTH_DEAF && !r->change.is_owed &&
        rollout_is_awaited(r->rollout)) {
        r->change.why = NULL; /* the next canary decides; until then the previous files stay */
        r->change.stays_down = true;
        reconciler_start_job(r, STATE_REFUSING, change_refuse);
    } else if (r->cycle.is_back || !can_go_back) {
        reconciler_start_job(r, STATE_REAPPLYING, r->cycle.is_back ? change_reapply : change_keep);
    } else {
        log_warn("%s, putting the previous files back: %s service=%s rev=%" PRId64,
            r->failure == SERVICE_CHECK_FAILED        ? "the check refused the new files"
                : r->failure == SERVICE_RELOAD_FAILED ? "the reload failed"
                                                      : "the verification failed",
            r->why, r->s->name, r->revision);
        reconciler_start_job(r, STATE_RESTORING, change_restore);
    }
}

static void verify(struct reconciler *r)
{
    if (reconciler_verify_command(r)->argv != NULL) {
        start_verify(r);
    } else {
        reconciler_conclude(r, true);
    }
}

static bool yields(struct reconciler *r)
{
    reconciler_set_state(r, STATE_YIELDING); /* this service has written its files */
    return r->env.others_write(r->env.data);
}

void reconciler_tell(struct reconciler *r)
{
    r->cycle.verify_deadline_ms = 0;
    if (r->is_stopping && (!r->cycle.is_back || r->is_abandoned || r->s->reload.argv == NULL)) {
        reconciler_end(r); /* the record says that a reload is owed */
    } else if (r->env.others_write != NULL && r->cycle.n_yields++ < YIELDS_MAX && yields(r)) {
        reconciler_start_timer(r, YIELD_MS);
    } else if (r->s->reload.argv != NULL) {
        start_reload(r);
    } else {
        verify(r);
    }
}

static void note_swap(struct reconciler *r)
{
    const struct change *c = &r->change;

    for (size_t i = 0; i < c->n; i++) {
        if (c->files[i].kind != CHANGE_NONE) {
            log_info("%s file=%s service=%s rev=%" PRId64,
                c->files[i].kind == CHANGE_REMOVE ? "removed" : "wrote", c->files[i].dest,
                r->s->name, r->revision);
        }
    }
    r->cycle.is_swapped = true;
    r->status.file_changed_ms = clock_wall_ms();
}

static void after_swap(struct reconciler *r)
{
    note_swap(r);
    reconciler_check(r);
}

/* ---- what ends each step ---- */

/* Says where the bytes of edited files are kept. */
static void log_kept(const struct reconciler *r)
{
    for (size_t i = 0; i < r->change.n; i++) {
        const struct change_file *f = &r->change.files[i];

        if (f->kept_as != NULL) {
            log_warn("replaced a file that the agent had not written, and kept a copy file=%s "
                     "copy=%s/replaced/%s service=%s",
                f->dest, r->env.state_dir, f->kept_as, r->s->name);
        }
    }
}

static void after_accept(struct reconciler *r)
{
    log_kept(r);
    if (r->job_err.text != NULL) {
        /* The files are in use. The next start will reload the service once more. */
        log_warn("cannot remember that the service has taken its files: %s service=%s",
            r->job_err.text, r->s->name);
    }
    if (reconciler_verify_command(r) == &r->s->verify) {
        r->former = service_free(r->former);
    }
    reconciler_succeed(r);
}

static void after_stage(struct reconciler *r)
{
    const struct change *c = &r->change;

    if (r->status.file_changed_ms == 0) {
        for (size_t i = 0; i < c->n; i++) {
            r->status.file_changed_ms =
                MAX(r->status.file_changed_ms, (uint64_t)c->files[i].now.st.st_mtim.tv_sec * 1000);
        }
        r->status.reloaded_ms = c->record.taken_ms;
    }
    if (r->cycle.is_shrunk) {
        reconciler_shrink_hold(r);
    }
    switch (r->cycle.verdict) {
    case VERDICT_SAME:
        if (c->is_owed) {
            if (r->failures == 0) { /* a later try says how it ends */
                log_info("the service has not taken its files yet service=%s rev=%" PRId64,
                    r->s->name, r->revision);
            }
            reconciler_tell(r);
        } else {
            reconciler_succeed(r);
        }
        break;
    case VERDICT_LEFT:
        if (strcmp(r->error, r->job_err.text) != 0) { /* once */
            log_warn("left the files as they are: %s service=%s rev=%" PRId64, r->job_err.text,
                r->s->name, r->revision);
        }
        reconciler_end_turn(r, r->failure, r->job_err.text);
        reconciler_rest(r, r->failure, r->job_err.text);
        break;
    case VERDICT_WAITS:
        reconciler_ask_turn(r);
        break;
    case VERDICT_STAGED:
        reconciler_begin_checks(r);
        break;
    case VERDICT_SWAPPED:
        after_swap(r);
        break;
    case VERDICT_ACCEPTED:
        note_swap(r);
        after_accept(r);
        break;
    }
}

void reconciler_keep_why(struct reconciler *r, enum service_condition failure)
{
    r->failure = failure;
    free(r->why);
    r->why = xstrdup(r->command.error);
}

/* A stop cuts the verification short. Files that have failed so far do not stay live. */
static void stop_verifying(struct reconciler *r)
{
    if (r->cycle.health == HEALTH_UP && r->cycle.n_verifies > 0 && !r->cycle.is_back &&
        !r->cycle.is_settling) {
        reconciler_conclude(r, false);
    } else {
        reconciler_end(r);
    }
}

static void after_reload(struct reconciler *r)
{
    (void)uv_timer_stop(&r->timer);
    r->cycle.is_unproven = r->command.found_stopped;
    if (r->command.ok) {
        log_info("reloaded%s service=%s rev=%" PRId64 " took_ms=%" PRIu64,
            r->cycle.is_back ? " with the previous files" : "", r->s->name, r->revision,
            r->command.took_ms);
        r->status.reloaded_ms = clock_wall_ms();
        if (r->is_stopping && reconciler_verify_command(r)->argv != NULL) {
            stop_verifying(r);
        } else {
            verify(r);
        }
        return;
    }
    if (!r->cycle.is_back) {
        reconciler_keep_why(r, SERVICE_RELOAD_FAILED);
    }
    if (r->cycle.is_back && r->cycle.health == HEALTH_UP &&
        reconciler_verify_command(r)->argv != NULL && !r->is_stopping) {
        reconciler_probe(r); /* the defect may be that of the reload */
    } else {
        reconciler_conclude(r, false);
    }
}

/* systemd ends a job when the unit is ready. If the unit is not active afterwards, further tries
 * would only keep it down for longer. */
static bool has_unit_failed(const struct reconciler *r)
{
    return r->s->reload.argv != NULL && unit_job_is_named(r->s->reload.argv[0]) &&
        unit_job_only_asks(reconciler_verify_command(r)->argv) && !r->command.has_no_result;
}

static void after_verify(struct reconciler *r)
{
    static const struct backoff again = {RECONCILER_VERIFY_MIN_MS, RECONCILER_VERIFY_MAX_MS};

    /* A program that rejects its files may end with 0. Its unit then looks stopped on purpose. */
    if (r->command.found_stopped && blames_change(r)) {
        r->command.ok = false;
        r->command.error = xstrdup(UNIT_JOB_STOPPED_TEXT);
    }
    r->cycle.is_unproven = r->cycle.is_unproven || (r->command.ok && r->command.found_stopped);
    /* The last try gets less time than it needs. Its end says nothing that an earlier try has not
     * said better. */
    if (!r->command.ok && !r->cycle.is_back &&
        (r->cycle.n_verifies == 0 || !r->command.timed_out)) {
        reconciler_keep_why(r, SERVICE_VERIFY_FAILED);
    }
    if (r->command.ok || (!r->is_stopping && has_unit_failed(r)) ||
        (r->env.program != NULL && program_recovers(r->env.program))) {
        reconciler_conclude(r, r->command.ok);
    } else if (r->is_stopping) {
        stop_verifying(r);
    } else if (r->cycle.reload_again_ms != 0 && clock_boot_ms() >= r->cycle.reload_again_ms) {
        /* HAProxy misses a signal while it still handles the previous signal. */
        r->cycle.reload_again_ms = 0;
        start_reload(r);
    } else if (clock_boot_ms() < r->cycle.verify_deadline_ms) {
        reconciler_set_state(r, STATE_PAUSING);
        reconciler_start_timer(r, backoff_ms(&again, ++r->cycle.n_verifies));
    } else {
        reconciler_conclude(r, false);
    }
}

static void after_restore(struct reconciler *r)
{
    r->cycle.is_back = true;
    r->cycle.is_settling = false;
    r->status.file_changed_ms = clock_wall_ms();
    if (r->cycle.is_told) {
        reconciler_tell(r);
    } else {
        reconciler_control_check(r);
    }
}

static void after_refuse(struct reconciler *r)
{
    if (r->job_err.text != NULL) {
        log_warn("cannot remember that the service has refused its new files: %s service=%s",
            r->job_err.text, r->s->name);
    }
    if (r->change.why == NULL && (r->change.stays_down || r->failure == SERVICE_BROKEN)) {
        reconciler_fail(r, r->change.stays_down ? SERVICE_DOWN : SERVICE_BROKEN,
            "cannot judge the new files, kept the previous ones", r->why);
        return;
    }
    if (r->change.why == NULL) {
        if (r->cycle.is_told) {
            log_info("the service may only just have started, so the new files are tried once more "
                     "service=%s rev=%" PRId64,
                r->s->name, r->revision);
        }
        r->values.tried = 0;
        reconciler_begin_again(r);
        return;
    }
    log_warn(
        "%s, and the new ones are not tried again before something changes service=%s rev=%" PRId64,
        r->change.stays_down
            ? "the service went down with the change: start it. Its previous files are back"
            : "the service works with its previous files again",
        r->s->name, r->revision);
    reconciler_end_turn(r, r->failure, r->why);
    reconciler_rest(r, r->failure, r->why);
}

static void after_reapply(struct reconciler *r)
{
    log_kept(r);
    reconciler_fail(r, SERVICE_DOWN,
        r->cycle.is_back
            ? "the service fails with its previous files as well, so the new ones stay and "
              "only the reload is repeated"
            : "the service cannot take its new files now, they stay and the reload is "
              "repeated",
        r->why);
}

static void after_lookups(struct reconciler *r)
{
    if (r->is_stopping) {
        reconciler_end(r);
    } else {
        reconciler_render(r);
    }
}

static const struct {
    enum reconciler_event ended_by;
    void (*then)(struct reconciler *r);
    const char *failure; /* of a job, for the log; NULL: `then` has to know */
} steps[] = {
    [STATE_RESOLVING] = {EVENT_LOOKUPS, after_lookups, NULL},
    [STATE_GROWING] = {EVENT_TIMER, reconciler_after_growth, NULL},
    [STATE_MARKING] = {EVENT_LOOKUPS, reconciler_after_marks, NULL},
    [STATE_STAGING] = {EVENT_JOB, after_stage,
        "cannot write the new files, kept the previous ones"},
    [STATE_CHECKING] = {EVENT_COMMAND, reconciler_after_check, NULL},
    [STATE_CONTROLLING] = {EVENT_COMMAND, reconciler_after_control, NULL},
    [STATE_CLAIMING] = {EVENT_TURN, reconciler_before_swap, NULL},
    [STATE_PROBING] = {EVENT_COMMAND, reconciler_after_probe, NULL},
    [STATE_SWAPPING] = {EVENT_JOB, after_swap, "cannot put the new files in place"},
    [STATE_YIELDING] = {EVENT_TIMER, reconciler_tell, NULL},
    [STATE_RELOADING] = {EVENT_COMMAND, after_reload, NULL},
    [STATE_VERIFYING] = {EVENT_COMMAND, after_verify, NULL},
    [STATE_PAUSING] = {EVENT_TIMER, verify, NULL},
    [STATE_ACCEPTING] = {EVENT_JOB, after_accept, NULL},
    [STATE_RESTORING] = {EVENT_JOB, after_restore, "cannot put the previous files back"},
    [STATE_REFUSING] = {EVENT_JOB, after_refuse, NULL},
    [STATE_REAPPLYING] = {EVENT_JOB, after_reapply, "cannot put the new files in place again"},
};

/* A restart may take minutes, so the agent ends no reload. The operator decides. */
static void report_long_reload(struct reconciler *r)
{
    _cleanup_free_ char *group = shell_word(r->group), *text = NULL;

    if (r->cycle.is_back) {
        text = xasprintf("%s; the reload with the previous files is still running", r->why);
    } else if (r->cycle.turn == TURN_GIVEN && rollout_is_awaited(r->rollout)) {
        text = xasprintf("the reload is still running, and the other hosts wait. To give them the "
                         "change, run: decree rollout resume %s",
            group);
    }
    reconciler_set_condition(r, r->cycle.is_back ? r->failure : SERVICE_RELOADING,
        text != NULL ? text : "the reload is still running");
}

/* A needless render would change a file that shows the time. */
static bool has_same_paths(const struct reconciler *r)
{
    return r->state == STATE_IDLE && !r->lacks_values && r->reads.paths.len > 0 &&
        !lookups_are_used(r->lookups) && !readset_paths_differ(&r->reads);
}

static void step_at_rest(struct reconciler *r, enum reconciler_event event)
{
    if (event == EVENT_STOP) {
        reconciler_end(r);
    } else if (event == EVENT_TIMER && has_same_paths(r)) {
        reconciler_start_timer(r, RECONCILER_PATHS_MS);
    } else if (event == EVENT_TIMER) {
        r->values.tried = 0;
        reconciler_begin(r);
    } else if (event == EVENT_WAKE) {
        r->failures = 0;
        reconciler_wait_quiet(r);
    }
}

/* A stop waits for the end of the step, and for as little as possible. */
static void step_stop(struct reconciler *r)
{
    if (r->state == STATE_PAUSING) {
        (void)uv_timer_stop(&r->timer);
        stop_verifying(r);
    } else if (r->state == STATE_RESOLVING || r->state == STATE_MARKING) {
        reconciler_end(r);
    } else if (r->state == STATE_CLAIMING) {
        reconciler_before_swap(r);
    } else if (r->state == STATE_CHECKING || r->state == STATE_CONTROLLING ||
        r->state == STATE_PROBING || r->state == STATE_VERIFYING) {
        service_command_cancel(&r->command);
    } else if (r->state == STATE_RELOADING && r->is_abandoned) {
        service_command_abandon(&r->command);
        reconciler_conclude(r, true);
    }
}

void reconciler_step(struct reconciler *r, enum reconciler_event event)
{
    switch (r->state) {
    case STATE_IDLE:
    case STATE_QUIET:
    case STATE_BACKOFF:
        step_at_rest(r, event);
        break;
    case STATE_ASKING:
        if (event == EVENT_STOP) {
            reconciler_end(r);
        } else if (event == EVENT_TIMER) {
            r->values.tried = 0;
            reconciler_begin_again(r);
        } else {
            reconciler_wait_quiet(r);
        }
        break;
    case STATE_STOPPED:
        break;
    default:
        if (event == EVENT_JOB && r->job_rc < 0 && steps[r->state].failure != NULL) {
            reconciler_fail(r, SERVICE_WRITE_FAILED, steps[r->state].failure, r->job_err.text);
        } else if (event == steps[r->state].ended_by) {
            steps[r->state].then(r);
        } else if (event == EVENT_STOP) {
            step_stop(r);
        } else if (event == EVENT_TURN && r->cycle.turn == TURN_LOST &&
            r->state == STATE_CHECKING) {
            service_command_cancel(&r->command);
        } else if (r->state == STATE_CHECKING) {
            reconciler_review_check(r);
        } else if (event == EVENT_TIMER && r->state == STATE_RELOADING) {
            report_long_reload(r);
        }
        break;
    }
}
