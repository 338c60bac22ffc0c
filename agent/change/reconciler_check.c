/* A refusal needs a control: a host that failed before the change cannot judge it. So a failed
 * check runs again with the present files, and verify runs once before the swap. Neither costs a
 * reload. Only a service with a rollout runs controls. */
#include <inttypes.h>

#include "clock.h"
#include "log.h"
#include "reconciler_impl.h"

/* Before a change without a turn. Verify may hang on the dead backend that the change removes. */
enum { LOCAL_PROBE_MS = 700 };

/* ---- checks ---- */

/* f: the tested file, or NULL. */
static void start_check(struct reconciler *r, const struct command *c, const struct change_file *f)
{
    reconciler_set_state(r, STATE_CHECKING);
    service_command_start(&r->command, r->s, c, f != NULL ? f->stage_path : NULL,
        f != NULL ? f->dest : NULL, r->cycle.has_trials ? &r->cycle.trial : NULL,
        reconciler_on_command);
}

/* Starts the next check for this moment, before or after the swap. Returns false after the last
 * check. Number 0 is the check of the service, and the checks of its files follow. */
static bool start_next_check(struct reconciler *r)
{
    decree_assert(r->s != NULL);
    while (r->cycle.next_check <= r->cycle.rendered.n) {
        size_t i = r->cycle.next_check++;
        const struct command *c =
            i == 0 ? &r->s->check : change_check_of(&r->change, &r->cycle.rendered, i - 1);

        if (c != NULL && c->argv != NULL &&
            r->cycle.is_swapped != (r->cycle.has_trials || command_names_src(c))) {
            start_check(r, c, i == 0 ? NULL : &r->change.files[i - 1]);
            return true;
        }
    }
    r->cycle.next_check = 0;
    return false;
}

void reconciler_check(struct reconciler *r)
{
    if (r->cycle.turn != TURN_LOST && start_next_check(r)) {
        reconciler_review_check(r);
        return;
    }
    if (r->cycle.checks_began_ms != 0 &&
        r->cycle.is_swapped != r->cycle.has_trials) { /* the last check */
        r->check_took_ms = clock_boot_ms() - r->cycle.checks_began_ms;
    }
    if (r->cycle.is_swapped) {
        reconciler_tell(r);
    } else {
        reconciler_before_swap(r);
    }
}

void reconciler_begin_checks(struct reconciler *r)
{
    r->cycle.has_trials = true;
    r->cycle.trial_files = change_trial_files(&r->change);
    r->cycle.trial = (struct trial){r->cycle.trial_files, r->change.n_changed};
    r->cycle.checks_began_ms = clock_boot_ms();
    if (r->is_stopping) {
        reconciler_before_swap(r);
    } else {
        reconciler_check(r);
    }
}

static bool has_other_files(struct reconciler *r)
{
    _cleanup_(rendered_deinit) struct rendered newest = {0};
    const struct mirror *m;
    int64_t revision;
    bool is_stale;

    return r->next != NULL ||
        (r->env.source(r->env.data, &m, &revision, &is_stale) &&
            service_render(r->s, m, r->lookups, NULL, &newest, NULL) >= 0 &&
            !rendered_equal(&newest, &r->cycle.rendered));
}

void reconciler_review_check(struct reconciler *r)
{
    uint64_t grace_ms = MAX(2 * r->check_took_ms, (uint64_t)RECONCILER_CHECK_GRACE_MS);
    uint64_t took_ms = clock_boot_ms() - r->cycle.checks_began_ms;

    if (!r->is_dirty || r->cycle.is_obsolete) {
        return;
    }
    if (took_ms < grace_ms) {
        reconciler_start_timer(r, grace_ms - took_ms);
    } else if (has_other_files(r)) {
        log_info("newer values end the check service=%s rev=%" PRId64, r->s->name, r->revision);
        r->cycle.is_obsolete = true;
        service_command_cancel(&r->command);
    }
}

/* The mounts of this trial failed. Checks without {{.src}} run after the swap instead. Many
 * containers allow no mounts: one warning is enough. */
static void go_on_without_trial(struct reconciler *r)
{
    if (r->notes.no_trial == NULL) {
        r->notes.no_trial = xasprintf(
            "no trial: a check cannot see the new files in their places before they are live: %s. "
            "So it "
            "runs between the change of the files and the reload, unless it names {{.src}}",
            r->command.error);
        log_warn("%s service=%s", r->notes.no_trial, r->s->name);
    }
    r->cycle.has_trials = false;
    r->cycle.next_check = 0;
    reconciler_check(r);
}

/* Returns whether the reconciler has ended. */
static bool ends(struct reconciler *r)
{
    if (!r->is_stopping) {
        return false;
    }
    if (!r->cycle.is_swapped) {
        change_drop(&r->change);
    }
    reconciler_end(r);
    return true;
}

/* A check that was cut short says nothing about a member. */
static enum sieve_step sift(struct reconciler *r)
{
    const struct service_command *c = &r->command;

    if (!r->cycle.has_trials) {
        return c->ok ? SIEVE_PASSED : SIEVE_FAILED;
    }
    if (!c->ok &&
        (c->timed_out || c->is_impossible || c->has_no_result || r->cycle.is_obsolete ||
            r->cycle.turn == TURN_LOST)) {
        return SIEVE_FAILED;
    }
    return sieve_step(&r->cycle.sieve, &r->change, &r->cycle.rendered, c->ok ? NULL : c->error);
}

void reconciler_after_check(struct reconciler *r)
{
    enum sieve_step step;

    (void)uv_timer_stop(&r->timer);
    if (ends(r)) {
        return;
    }
    if (r->command.is_impossible && r->cycle.sieve.n == 0) {
        go_on_without_trial(r);
        return;
    }
    if (r->cycle.has_trials) {
        reconciler_set_text(&r->notes.no_trial, NULL);
    }
    step = sift(r);
    if (step == SIEVE_AGAIN) {
        r->cycle.trial = r->cycle.sieve.trial;
        r->cycle.next_check = 0;
        r->cycle.is_obsolete = false;
        reconciler_check(r);
        return;
    }
    if (step == SIEVE_FAILED) {
        r->check_took_ms = r->command.timed_out ? 0 : clock_boot_ms() - r->cycle.checks_began_ms;
    } else {
        r->cycle.is_obsolete = false;
        reconciler_check(r);
        return;
    }
    reconciler_keep_why(r, SERVICE_CHECK_FAILED);
    r->cycle.failed_check = r->cycle.next_check;
    if (r->cycle.is_swapped) {
        reconciler_conclude(r, false);
    } else {
        reconciler_before_swap(r);
    }
}

/* ---- the control of a check ---- */

static void refuse(struct reconciler *r)
{
    if (r->cycle.is_swapped) {
        reconciler_conclude(r, true); /* the service has not seen the files */
    } else if (r->cycle.is_obsolete) {
        reconciler_begin_again(r);
    } else {
        reconciler_fail(
            r, r->failure, "the check refused the new files, kept the previous ones", r->why);
    }
}

void reconciler_control_check(struct reconciler *r)
{
    size_t i = r->cycle.failed_check - 1;
    const char *dest = i > 0 ? r->change.files[i - 1].dest : NULL;

    if (r->cycle.turn != TURN_GIVEN || r->change.is_first || r->cycle.is_obsolete ||
        r->is_stopping) {
        refuse(r);
        return;
    }
    reconciler_set_state(r, STATE_CONTROLLING);
    service_command_start(&r->command, r->s,
        i > 0 ? &r->cycle.rendered.files[i - 1].file->check : &r->s->check, dest, dest, NULL,
        reconciler_on_command);
}

void reconciler_after_control(struct reconciler *r)
{
    if (ends(r)) {
        return;
    }
    if (!r->command.ok) {
        r->failure = SERVICE_BROKEN;
        free(r->why);
        r->why = xasprintf("the check fails with the present files too: %s", r->command.error);
    }
    refuse(r);
}

/* ---- the control of the service ---- */

/* A service cannot run before its first files, unless new templates have brought new paths. */
static bool is_unstarted(const struct reconciler *r)
{
    return r->change.is_first && (r->values.kept == NULL || !r->cycle.what.has_new_templates);
}

/* A version may bring files and their verify together, as with a new port. With this verify as the
 * control all hosts would look broken, and would take the files without a canary. */
const struct command *reconciler_verify_command(const struct reconciler *r)
{
    bool has_new_files = r->cycle.is_swapped && !r->cycle.is_back && r->cycle.turn == TURN_GIVEN;

    return r->cycle.asks_former && !has_new_files ? &r->former->verify : &r->s->verify;
}

static void swap_with_health(struct reconciler *r, bool is_up)
{
    enum rollout_role role = r->cycle.role;

    rollout_set_broken(r->rollout, !is_up);
    if (is_up ? role == ROLE_UNJUDGED : role == ROLE_CANARY && !is_unstarted(r)) {
        change_drop(&r->change);
        reconciler_begin_again(r);
        return;
    }
    /* Without verify, "up" is a guess. It counts only if other hosts wait, or just after another
     * cycle: a wrong guess then holds a good change, and the opposite guess would hand a deadly
     * change to the next host. */
    if (is_up &&
        (reconciler_verify_command(r)->argv != NULL || rollout_is_awaited(r->rollout) ||
            (role == ROLE_CANARY && r->values.tried != 0))) {
        r->cycle.health = HEALTH_UP;
    } else if (role == ROLE_REFUSER) {
        r->cycle.health = HEALTH_FALLEN;
    }
    reconciler_start_job(r, STATE_SWAPPING, change_swap);
}

static void control_service(struct reconciler *r)
{
    if (reconciler_verify_command(r)->argv != NULL) {
        reconciler_probe(r);
    } else {
        /* A canary has not been seen down. It owes a reload only if a crash has cut its turn. */
        swap_with_health(r,
            !r->change.is_owed || (r->cycle.role == ROLE_CANARY && r->change.record.taken_ms != 0));
    }
}

/* After the first probe. A follower needs no guess: its canary has proven the new verify. */
static bool needs_former(const struct reconciler *r)
{
    return r->former != NULL && !r->command.ok && !is_unstarted(r) &&
        (r->former->verify.argv != NULL || r->cycle.turn != TURN_GIVEN ||
            r->cycle.role != ROLE_FOLLOWER);
}

void reconciler_probe(struct reconciler *r)
{
    struct command verify = *reconciler_verify_command(r);

    if (r->cycle.turn != TURN_GIVEN && !r->cycle.is_back) {
        verify.timeout_ms = MIN(verify.timeout_ms, (uint64_t)LOCAL_PROBE_MS);
    }
    reconciler_set_state(r, STATE_PROBING);
    service_command_start(&r->command, r->s, &verify, NULL, NULL, NULL, reconciler_on_command);
}

void reconciler_after_probe(struct reconciler *r)
{
    bool is_up = r->command.ok && !r->command.found_stopped;

    if (ends(r)) {
        return;
    }
    if (r->cycle.is_back) {
        r->cycle.health = is_up ? HEALTH_DEAF : r->cycle.health;
        reconciler_conclude(r, false);
        return;
    }
    if (!r->cycle.asks_former) {
        r->cycle.asks_former = needs_former(r);
        if (r->cycle.asks_former) {
            control_service(r);
            return;
        }
        r->former = service_free(r->former);
    }
    if (r->command.timed_out && r->cycle.turn != TURN_GIVEN) {
        reconciler_start_job(r, STATE_SWAPPING, change_swap);
        return;
    }
    free(r->notes.unsound);
    r->notes.unsound = r->command.ok
        ? NULL
        : xasprintf("verify fails with the present files: %s", r->command.error);
    swap_with_health(r, is_up);
}

/* The verdict of the checks counts only in the turn of this host. */
void reconciler_before_swap(struct reconciler *r)
{
    bool has_verify = r->s->verify.argv != NULL;

    decree_assert(!r->cycle.is_swapped);
    if (ends(r)) {
        return;
    }
    if (r->cycle.turn == TURN_CLAIMED) {
        reconciler_set_state(r, STATE_CLAIMING);
    } else if (r->cycle.turn == TURN_LOST) {
        change_drop(&r->change);
        reconciler_begin_again(r);
    } else if (r->cycle.failed_check != 0) {
        change_drop(&r->change);
        reconciler_control_check(r);
    } else if (r->change.n_changed == 0) { /* each changed member is left out */
        (r->change.is_owed ? reconciler_tell : reconciler_succeed)(r);
    } else if (r->rollout == NULL || (is_unstarted(r) && !has_verify)) {
        reconciler_start_job(r, STATE_SWAPPING, change_swap);
    } else {
        control_service(r);
    }
}
