/* Runs the health tests of a service: verify, and the check of its announced instance.
 * The monitor's tests run beside the cycle, and are canceled when a change needs to run alone. */
#include "log.h"
#include "runner_impl.h"

struct cycle_event runner_command_event(const struct service_command *c)
{
    return (struct cycle_event){.kind = EVENT_DONE,
        .ok = c->ok,
        .reason = service_command_reason(c),
        .command = {c->timed_out, c->has_no_result, .found_stopped = c->found_stopped,
            .has_bad_page = c->has_bad_page}};
}

static void start_verify(struct runner *r, struct service_command *c, const struct service *s,
    uint64_t timeout_ms, void (*done)(struct service_command *c))
{
    const struct command command = {s->verify.argv, .timeout_ms = timeout_ms};
    const bool is_unstarted = c->program != NULL && program_is_unstarted(c->program);

    if (s->verify.has_urls && !is_unstarted) {
        runner_ask_pages(r, c, s, timeout_ms, done);
    } else {
        service_command_start(c, s, &command, NULL, NULL, NULL, done);
    }
}

/* ---- in a rollback ---- */

/* In a rollback, the verify of either version may pass. If the verify of the rollback's target
 * has failed, this starts the verify of the installed version, and returns true. */
static bool tries_other_verify(
    struct runner *r, struct service_command *c, void (*done)(struct service_command *c))
{
    if (!runner_excuses(r).either_verify) {
        return false;
    }
    if (c->s != r->installed && !c->ok) {
        start_verify(r, c, r->installed, r->installed->verify.timeout_ms, done);
        return true;
    }
    if (c->s == r->installed && c->ok) {
        runner_note_excused(r, "verify has failed, but the verify of the version before passes");
    }
    return false;
}

/* ---- the health tests of a change ---- */

static void on_verify(struct service_command *c)
{
    struct runner *r = container_of(c, struct runner, command);
    const struct attempt *a = &r->cycle.attempt;
    const bool is_awaited = a->files == FILES_NEW && a->stop == STOP_NONE && !a->is_interrupted;
    struct cycle_event e = runner_command_event(c);

    if (is_awaited && tries_other_verify(r, c, on_verify)) {
        return;
    }
    e.command.is_final = service_command_is_final(c, r->s);
    runner_take(r, e);
}

static void on_instance(struct instance_check *c, struct cycle_event result)
{
    runner_take(container_of(c, struct runner, instance), result);
}

/* Many verify commands cannot run twice at once, and no command may see a half-done swap. So
 * this cancels a running verify of the monitor, and defers the work until the verify has ended. */
void runner_start_alone(struct runner *r, const struct cycle_action *a)
{
    const struct service *s = a->is_former ? r->former : r->s;

    if (service_command_is_running(&r->signs.verify)) {
        r->signs.deferred = *a;
        service_command_cancel(&r->signs.verify);
    } else if (a->work != WORK_VERIFY) {
        runner_start_job(r, a);
    } else {
        r->command.stamp = r->stamp;
        r->command.request.is_back = false;
        start_verify(r, &r->command, s, a->timeout_ms, on_verify);
    }
}

/* ---- the health tests of the monitor ---- */

static void end_monitored_run(struct service_command *c)
{
    struct runner *r = container_of(c, struct runner, signs.verify);
    const struct cycle_action deferred = r->signs.deferred;
    struct cycle_event e = runner_command_event(c);

    r->signs.deferred.work = WORK_NONE;
    if (deferred.work != WORK_NONE) {
        runner_start_alone(r, &deferred);
    }
    e.kind = EVENT_RECHECKED;
    if (drains_host(r->env->drains) != nullptr) {
        host_drain_wake(drains_host(r->env->drains));
    }
    runner_take(r, e);
}

static bool is_run_wanted(const struct runner *r)
{
    return !r->cycle.monitor.run.is_void && r->cycle.state != CYCLE_STOPPED;
}

static void on_monitored_verify(struct service_command *c)
{
    struct runner *r = container_of(c, struct runner, signs.verify);

    if (!is_run_wanted(r) || !tries_other_verify(r, c, on_monitored_verify)) {
        end_monitored_run(c);
    }
}

static void on_monitored_instance(struct instance_check *c, struct cycle_event result)
{
    result.kind = EVENT_RECHECKED;
    runner_take(container_of(c, struct runner, signs.instance), result);
}

static void fail_run(struct runner *r, const char *cause)
{
    const struct monitor_facts f = runner_monitor_facts(r);

    monitor_end_run(&r->cycle.monitor, &f, &(struct monitor_result){.why.cause = cause});
}

static void on_monitored_units(struct service_command *c)
{
    struct runner *r = container_of(c, struct runner, signs.verify);
    const struct service *s = runner_judged(r);
    const bool has_verify = s != NULL && s->verify.argv != NULL;

    runner_end_unit_test(r);
    if (c->ok && is_run_wanted(r) && has_verify) {
        start_verify(r, c, s, s->verify.timeout_ms, on_monitored_verify);
    } else {
        end_monitored_run(c);
    }
}

static void start_monitored_verify(struct runner *r, const struct service *s)
{
    struct program *program = r->env->command.program;
    /* The monitor's verify may write the output file only if the service is ok, or an apply
     * watches it. Otherwise the file has the output of the failure that the status points to. */
    const bool keeps_output =
        r->cycle.status.whole.state == SERVICE_OK || r->cycle.monitor.watch.crashes_max > 0;

    /* In exec mode, the program may not have started yet. Only then does the monitor's verify get
     * the program, so that it can tell this case from a failure. */
    r->signs.verify.program = program != NULL && program_is_unstarted(program) ? program : NULL;
    r->signs.verify.output_fd = keeps_output ? r->env->command.output_fd : -1;
    r->signs.verify.stamp = r->stamp;
    if (runner_monitors_units(r)) {
        runner_start_unit_test(r, s, on_monitored_units);
    } else {
        start_verify(r, &r->signs.verify, s, s->verify.timeout_ms, on_monitored_verify);
    }
}

void runner_start_sign(struct runner *r)
{
    const struct service *s = runner_judged(r);

    if (r->cycle.monitor.run.sign == SIGN_VERIFY) {
        start_monitored_verify(r, s);
    } else if (!instance_check_start(&r->signs.instance, &s->announce, s->verify.timeout_ms)) {
        fail_run(r, "the instance has no address");
    }
}

void runner_unwatch(struct runner *r)
{
    struct monitor *m = &r->cycle.monitor;

    if (m->run.is_asked) {
        monitor_void_run(m);
        r->signs.verify.output_fd = -1;
        service_command_cancel(&r->signs.verify);
    }
    if (m->run.is_void && instance_check_cancel(&r->signs.instance)) {
        fail_run(r, "canceled");
    }
    monitor_unwatch(m);
}

void runner_init_commands(struct runner *r)
{
    struct announcer *announcer = r->env->announcer;

    r->command = r->signs.verify = r->env->command;
    r->instance = (struct instance_check){announcer, on_instance, .vouches = true};
    r->signs.instance = (struct instance_check){announcer, .done = on_monitored_instance};
}
