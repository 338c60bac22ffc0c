/* Speaks to the program of a service: drains, reloads, and the signs of its health. The monitor's
 * signs run beside the cycle, and give way to a change. */
#include <inttypes.h>

#include "change_undo.h"
#include "clock.h"
#include "drain.h"
#include "log.h"
#include "runner_impl.h"

struct cycle_event runner_command_event(const struct service_command *c)
{
    return (struct cycle_event){.kind = EVENT_DONE,
        .ok = c->ok,
        .reason = service_command_reason(c),
        .command = {c->timed_out, c->has_no_result, c->found_stopped, false}};
}

/* ---- drain and reload ---- */

static void on_drained(void *data)
{
    struct runner *r = data;

    if (r->cycle.attempt.state == ATTEMPT_DRAINING) {
        runner_take_kind(r, EVENT_DONE);
    }
}

bool runner_start_drain(struct runner *r)
{
    const struct service *announced = r->env->announced(r->data);

    if (r->drain == NULL && announced != NULL) {
        r->drain = drain_begin(
            r->env->announcer, &announced->announce, r->s->announce.drain_ms, on_drained, r);
    }
    return !drain_is_over(r->drain);
}

/* A rollback does not depend on the commands of the version. But without other commands it tries
 * them, and ignores their failure. */
static bool borrows_reload(const struct runner *r)
{
    return r->terms.undone != NULL && service_first_reload(r->s) == NULL;
}

static void on_reload(struct service_command *c);

static void start_next_reload(struct runner *r)
{
    const struct reload *x = &r->reloads.list[r->reloads.next++];

    service_command_start(&r->command, r->s, x->command, NULL, x->dest, NULL, on_reload);
}

static void on_reload(struct service_command *c)
{
    struct runner *r = container_of(c, struct runner, command);
    struct cycle_event e = runner_command_event(c);

    if (r->reloads.next < r->reloads.n &&
        (c->ok || r->reloads.list[r->reloads.next - 1].may_fail)) {
        start_next_reload(r);
        return;
    }
    if (c->ok) {
        log_info("%s%s service=%s rev=%" PRId64 " took_ms=%" PRIu64,
            r->terms.policy.is_restart ? "restarted" : "reloaded",
            c->request.is_back ? " with the previous files" : "", r->s->name, r->cycle.revision,
            c->took_ms);
        r->times.reloaded_ms = clock_wall_ms();
    }
    e.ok = e.ok || borrows_reload(r);
    runner_take(r, e);
}

static void choose_reloads(struct runner *r, const struct cycle_action *a)
{
    struct change *undone = r->terms.undone;

    if (r->terms.policy.is_restart) {
        reloads_deinit(&r->reloads);
        LIST_ADD(r->reloads.list, r->reloads.n) = (struct reload){.command = &r->s->restart};
    } else if (undone != NULL) {
        change_undo_add(undone, &r->job.change, a->is_back);
        reloads_choose(&r->reloads, undone, borrows_reload(r) ? undone->s : r->s, true);
    } else {
        reloads_choose(&r->reloads, &r->job.change, r->s, a->is_back);
    }
}

bool runner_start_reload(struct runner *r, const struct cycle_action *a)
{
    choose_reloads(r, a);
    r->command.stamp = r->stamp;
    r->command.request.is_back = r->reloads.is_back;
    if (!r->reloads.is_back) {
        r->times.tried_ms = clock_wall_ms();
    }
    if (r->reloads.n > 0) {
        start_next_reload(r);
    }
    return r->reloads.n > 0;
}

/* ---- the signs of a change ---- */

static void on_verify(struct service_command *c)
{
    struct runner *r = container_of(c, struct runner, command);
    struct cycle_event e = runner_command_event(c);

    e.command.is_final = service_command_is_final(c, r->s);
    runner_take(r, e);
}

static void on_instance(struct instance_check *c, struct cycle_event result)
{
    runner_take(container_of(c, struct runner, instance), result);
}

/* Many a verify cannot run twice at once, and no command shall see a swap half done. */
void runner_start_alone(struct runner *r, const struct cycle_action *a)
{
    const struct service *s = a->is_former ? r->former : r->s;

    if (service_command_is_running(&r->signs.verify)) {
        r->signs.deferred = *a;
        service_command_cancel(&r->signs.verify);
    } else if (a->work == WORK_SWAP) {
        runner_start_job(r, a);
    } else {
        r->command.stamp = r->stamp;
        r->command.request.is_back = false;
        service_command_start(&r->command, s, &(struct command){s->verify.argv, a->timeout_ms},
            NULL, NULL, NULL, on_verify);
    }
}

/* ---- the signs of the monitor ---- */

static void on_monitored_verify(struct service_command *c)
{
    struct runner *r = container_of(c, struct runner, signs.verify);
    const struct cycle_action deferred = r->signs.deferred;
    struct cycle_event e = runner_command_event(c);

    r->signs.deferred.work = WORK_NONE;
    if (deferred.work != WORK_NONE) {
        runner_start_alone(r, &deferred);
    }
    e.kind = EVENT_RECHECKED;
    runner_take(r, e);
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

static void start_monitored_verify(struct runner *r, const struct service *s)
{
    struct program *program = r->env->command.program;
    /* In any other state, the file has the output that the status points to. */
    const bool keeps_output =
        r->cycle.status.whole.state == SERVICE_OK || r->cycle.monitor.watch.crashes_max > 0;

    /* It only runs the command. A program that has not started yet has not failed. */
    r->signs.verify.program = program != NULL && program_is_unstarted(program) ? program : NULL;
    r->signs.verify.output_fd = keeps_output ? r->env->command.output_fd : -1;
    r->signs.verify.stamp = r->stamp;
    service_command_start(&r->signs.verify, s, &s->verify, NULL, NULL, NULL, on_monitored_verify);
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
