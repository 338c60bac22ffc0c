/* Runs the checks of a change: in a trial if the host allows that, and else around the swap. After
 * a failure, the sieve looks for new instances of the catalog that are to blame. */
#include "change_swap.h"
#include "log.h"
#include "runner_impl.h"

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

/* Many containers allow no mounts, so a single warning is enough. */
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

bool runner_check(struct runner *r, const struct cycle_action *a, struct cycle_event *ret)
{
    const bool has_had_files = r->job.change.record.revision != 0;

    r->checks.is_known = has_had_files && check_is_known(r->s, r->installed);
    if (check_run_start(&r->checks, a->work == WORK_CHECK ? CHECK_IN_TRIAL : CHECK_LIVE)) {
        return false;
    }
    *ret = checks_event(r, true);
    return true;
}

void runner_init_checks(struct runner *r)
{
    const struct runner_env *env = r->env;

    r->checks =
        (struct check_run){env->command, &r->job.change, &r->renderer.files, .done = on_checks};
    r->sieve = (struct instance_sieve){.checks.command = env->command,
        .renderer = &r->renderer,
        .dir = env->dir,
        .done = on_sieve};
}
