/* Runs the checks of a change. They run in a trial if the host allows mounts, and otherwise on the
 * staged files or after the swap. If a check fails, the sieve (instance_sieve.h) tests whether new
 * instances in the catalog are the cause.
 *
 * In a turn, the trial also has the files of the version's other services. So no check begins
 * before each of them has found its changed files, and none swaps before all checks have ended.
 * A check that runs after the swap waits until the other services have swapped too. */
#include "change_swap.h"
#include "log.h"
#include "runner_impl.h"
#include "splitmix.h"

static struct cycle_event checks_event(struct runner *r, bool has_passed)
{
    const struct check_run *run = &r->checks;
    const bool is_unsure =
        run->place == CHECK_IN_TRIAL && (run->is_blind || run->result == CHECK_UNDECIDED);

    renderer_note_left_out(&r->renderer, run->failure.reason.output_path);
    return (struct cycle_event){.kind = EVENT_DONE,
        .ok = has_passed,
        .reason = run->failure.reason,
        .check = {.has_late_checks = run->place == CHECK_STAGED || is_unsure,
            .is_undecided = is_unsure && run->result == CHECK_UNDECIDED,
            .is_empty = r->job.change.n_changed == 0},
        .command.timed_out = !has_passed && run->command.timed_out};
}

/* Warns that no trial is possible. This is normal in many containers, so it warns only once. */
static void note_no_trial(struct runner *r)
{
    if (!finding_is_set(&r->no_trial)) {
        finding_setf(&r->no_trial, SERVICE_OK, NULL,
            "no trial: a check cannot see the new files in their places before they are live: %s. "
            "So it runs between the change of the files and the reload, unless it names {{.src}}",
            r->checks.command.error);
        log_warn("%s service=%s", r->no_trial.reason.cause, r->s->name);
    }
}

static void on_sieve(struct instance_sieve *sieve, bool has_found)
{
    struct runner *r = container_of(sieve, struct runner, sieve);

    if (has_found) {
        log_warn("left out new instances with which the check fails service=%s", r->s->name);
        runner_take_kind(r, EVENT_OBSOLETE); /* the next render has other files */
    }
    runner_take(r, checks_event(r, false));
}

static bool starts_sieve(struct runner *r)
{
    const struct check_run *run = &r->checks;

    if (run->place != CHECK_IN_TRIAL || run->result != CHECK_FAILED) {
        return false;
    }
    if (!run->has_verdict || run->is_canceled || r->terms.is_new_version) {
        return false;
    }
    return instance_sieve_start(&r->sieve, &r->job.change);
}

static void check_without_trial(struct runner *r)
{
    struct file_job *job = &r->job;

    note_no_trial(r);
    finding_clear(&r->checks.failure);
    job->rc = change_show_sources(&job->change, &job->error);
    if (job->rc < 0) {
        struct cycle_event e = file_job_event(job, NULL);

        change_hide_sources(&job->change);
        e.check.is_unwritten = true;
        runner_take(r, e);
    } else if (!check_run_start(&r->checks, CHECK_STAGED)) {
        change_hide_sources(&job->change);
        runner_take(r, checks_event(r, true));
    }
}

static void on_checks(struct check_run *run)
{
    struct runner *r = container_of(run, struct runner, checks);

    if (r->cycle.attempt.state == ATTEMPT_CONTROLLING) {
        runner_take(r, runner_command_event(&run->command));
    } else if (run->result == CHECK_IMPOSSIBLE && !run->is_canceled) {
        check_without_trial(r);
    } else {
        if (run->place == CHECK_IN_TRIAL) {
            finding_clear(&r->no_trial);
        } else if (run->place == CHECK_STAGED) {
            change_hide_sources(&r->job.change);
        }
        if (!starts_sieve(r)) {
            runner_take(
                r, checks_event(r, run->result == CHECK_PASSED || run->result == CHECK_UNDECIDED));
        }
    }
}

/* ---- the files of all services in a turn ---- */

bool runner_swaps_step(const struct runner *r)
{
    return r->terms.is_new_version && r->cycle.attempt.state == ATTEMPT_SWAPPING;
}

bool runner_delays_checks(const struct runner *r)
{
    const struct cycle *c = &r->cycle;

    if (!r->terms.is_new_version || cycle_is_halted(c)) {
        return false;
    }
    if (c->attempt.state == ATTEMPT_STOPPING_UNITS) {
        return c->attempt.after_stop == ATTEMPT_SWAPPING;
    }
    return c->state <= CYCLE_STAGING || runner_swaps_step(r);
}

static bool is_in_step(const struct runner *r)
{
    const struct cycle *c = &r->cycle;

    return r->terms.is_new_version && c->state == CYCLE_ATTEMPTING &&
        c->attempt.state <= ATTEMPT_READY;
}

uint64_t runner_step_id(const struct runner *r)
{
    const struct change *c = &r->job.change;

    if (!is_in_step(r) || c->n_changed == 0) {
        return 0;
    }
    /* A failed check drops edits by hand, and so changes the files. */
    return splitmix_mix(c->digest + r->checks.n_tries_without_edits);
}

void runner_add_to_step(const struct runner *r, struct step_files *step)
{
    if (is_in_step(r)) {
        step_files_add(step, &r->job.change);
    }
}

static const struct trial_base *find_base(struct check_run *run)
{
    struct runner *r = container_of(run, struct runner, checks);

    return r->terms.is_new_version ? r->env->find_base(r->data) : NULL;
}

/* Returns where the checks run. If a version changes only the check, the check runs on the live
 * files. It needs a trial only if other services of the version change files. */
static enum check_place place_of_checks(struct runner *r)
{
    if (r->cycle.attempt.files != FILES_PRESENT) {
        return CHECK_LIVE;
    }
    if (r->cycle.attempt.staged.as != STAGED_SAME) {
        return CHECK_IN_TRIAL;
    }
    return find_base(&r->checks) != NULL ? CHECK_IN_TRIAL : CHECK_LIVE;
}

bool runner_check(struct runner *r, struct cycle_event *ret)
{
    const bool has_had_files = r->job.change.record.revision != 0;

    r->checks.awaits_step = r->terms.is_new_version && r->env->others_delay_checks(r->data);
    if (r->checks.awaits_step) {
        return false;
    }
    r->checks.is_known = has_had_files && check_is_known(r->s, r->installed);
    if (check_run_start(&r->checks, place_of_checks(r))) {
        return false;
    }
    *ret = checks_event(r, true);
    return true;
}

void runner_check_step(struct runner *r)
{
    struct cycle_event e;

    if (r->checks.awaits_step && runner_check(r, &e)) {
        runner_take(r, e);
    }
}

void runner_init_checks(struct runner *r)
{
    const struct runner_env *env = r->env;

    r->checks = (struct check_run){env->command, &r->job.change, &r->renderer.files,
        .done = on_checks, .find_base = find_base};
    r->sieve = (struct instance_sieve){.checks.command = env->command,
        .renderer = &r->renderer,
        .dir = env->dir,
        .done = on_sieve};
}
