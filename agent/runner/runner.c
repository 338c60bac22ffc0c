/* The loop of a runner. Each callback turns its result into an event for `step`, which passes the
 * event to the cycle. The cycle answers with an action: notices to handle, and work to start. Work
 * that ends at once gives the next event. No decision about a change is made here. runner_impl.h
 * lists the parts that do the work. */
#include <inttypes.h>

#include "clock.h"
#include "log.h"
#include "runner_impl.h"
#include "saved_values.h"
#include "service_facts.h"

/* ---- the end ---- */

static void on_closed(uv_handle_t *timer)
{
    struct runner *r = timer->data;
    struct service *all[] = {r->s, r->stored, r->next, r->installed, r->former, r->kept};

    feed_deinit(&r->feed);
    r->env->on_stopped(r->data);
    cycle_deinit(&r->cycle);
    renderer_deinit(&r->renderer);
    arena_deinit(&r->guards.exposed.memory);
    service_command_deinit(&r->command);
    service_command_deinit(&r->signs.verify);
    instance_check_reset(&r->signs.instance);
    runner_deinit_pages(r);
    runner_deinit_reloads(r);
    runner_deinit_units(r);
    err_clear(&r->job.error);
    finding_clear(&r->config_error);
    finding_clear(&r->no_trial);
    free(r->guards.lost_edit);
    for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
        (void)service_free(all[i]);
    }
    free(r->job.refusal);
    free(r->cohort);
    free(r);
}

static void end(struct runner *r)
{
    const bool has_left_site = r->feed.is_leaving && r->s->group != NULL;

    r->rollout = has_left_site ? rollout_quit(r->rollout) : rollout_leave(r->rollout);
    shrink_guard_end(&r->guards.shrink);
    renderer_stop(&r->renderer);
    (void)instance_check_cancel(&r->signs.instance);
    (void)uv_timer_stop(&r->timer);
    if (service_command_is_running(&r->signs.verify)) {
        service_command_cancel(&r->signs.verify);
    } else {
        /* the command may still be waiting for the program to start */
        service_command_abandon(&r->signs.verify);
        uv_close((uv_handle_t *)&r->timer, on_closed);
    }
}

/* ---- the loop ---- */

static void release(struct runner *r)
{
    (void)runner_end_drain(r);
    str_list_deinit(&r->units.spared);
    r->units.spared = (struct str_list){0};
    r->setup.is_waiting = false;
    check_run_reset(&r->checks);
    instance_check_reset(&r->instance);
    change_deinit(&r->job.change);
    renderer_release(&r->renderer);
}

/* Handles the notices of an action. Returns true if this gives the next event at once, in *ret. */
static bool heed(struct runner *r, unsigned notices, struct cycle_event *ret)
{
    if ((notices & NOTICE_CANCEL) != 0) {
        check_run_cancel(&r->checks);
        instance_sieve_cancel(&r->sieve);
        service_command_cancel(&r->command);
    }
    if ((notices & NOTICE_ABANDON) != 0) {
        service_command_abandon(&r->command);
        r->hook = key_memory_leave(r->hook);
        proxy_update_abandon(&r->updates.job);
    }
    if ((notices & NOTICE_EXCUSED) != 0) {
        runner_note_excused(r, r->cycle.attempt.failure.reason.cause);
    }
    if ((notices & NOTICE_RECHECK) != 0) {
        runner_start_sign(r);
    }
    if (!runner_has_terms(r)) {
        runner_note_stored(r, notices);
    }
    if ((notices & NOTICE_RELEASE) != 0) {
        release(r);
    }
    if ((notices & NOTICE_BEGIN) != 0) {
        runner_begin_round(r);
    }
    if ((notices & NOTICE_STATUS) != 0) {
        runner_show_status(r);
    }
    if ((notices & NOTICE_REVIEW) != 0 && runner_has_other_files(r)) {
        log_info(
            "newer values end the check service=%s rev=%" PRId64, r->s->name, r->cycle.revision);
        ret->kind = EVENT_OBSOLETE;
        return true;
    }
    if ((notices & NOTICE_CANCEL) == 0) {
        return false;
    }
    if (r->checks.awaits_step) {
        r->checks.awaits_step = false;
        return true;
    }
    const enum attempt_state state = r->cycle.attempt.state;

    return state == ATTEMPT_DRAINING || state == ATTEMPT_RETURNING ||
        instance_check_cancel(&r->instance);
}

/* Starts the work of an action. Returns true if the work has ended at once, with its event in
 * *ret. */
static bool work(struct runner *r, const struct cycle_action *a, struct cycle_event *ret,
    struct inputs **ret_newest)
{
    switch (a->work) {
    case WORK_NONE:
        break;
    case WORK_READ:
        return runner_read(r, ret, ret_newest);
    case WORK_RENDER:
        return runner_render(r, a, ret);
    case WORK_STAGE:
        runner_stage(r, a);
        break;
    case WORK_CHECK:
    case WORK_CHECK_LATE:
        r->signs.verify.output_fd = -1;
        return runner_check(r, ret);
    case WORK_CONTROL:
        check_run_control(&r->checks);
        break;
    case WORK_CHECK_INSTANCE:
        return !instance_check_start(&r->instance, &r->s->announce, a->timeout_ms);
    case WORK_VERIFY:
    case WORK_STOP_UNITS:
    case WORK_SWAP:
        runner_start_alone(r, a);
        break;
    case WORK_DRAIN:
        runner_claim_drain(r);
        return !runner_awaits_drain(r);
    case WORK_RETURN:
        return ret->ok = !runner_end_drain(r);
    case WORK_YIELD:
        return !r->env->others_write(r->data);
    case WORK_RELOAD:
    case WORK_START_UNITS:
        return ret->ok = !runner_start_reload(r, a);
    case WORK_ACCEPT:
    case WORK_KEEP:
    case WORK_RESTORE:
    case WORK_REFUSE:
    case WORK_REAPPLY:
        runner_start_job(r, a);
        break;
    case WORK_END:
        end(r);
        break;
    }
    return false;
}

static void on_timer(uv_timer_t *timer)
{
    struct runner *r = timer->data;
    const struct renderer *last = &r->renderer;

    runner_take(r,
        (struct cycle_event){.kind = EVENT_TIMER,
            .ok = last->reads.paths.len > 0 && !lookups_are_used(last->lookups) &&
                !readset_paths_differ(&last->reads)});
}

static void arm_timer(struct runner *r)
{
    const struct cycle_facts facts = runner_facts(r);
    uint64_t deadline_ms = cycle_deadline_ms(&r->cycle, &facts);

    if (deadline_ms == 0) {
        (void)uv_timer_stop(&r->timer);
        return;
    }
    uv_update_time(r->timer.loop);
    /* The loop has a clock of its own, which may be up to a millisecond ahead. */
    (void)uv_timer_start(
        &r->timer, on_timer, deadline_ms > facts.now_ms ? deadline_ms - facts.now_ms : 1, 0);
}

static bool has_retired(const struct runner *r)
{
    if (!r->is_retired || r->next != NULL || r->feed.is_in_tryout) {
        return false;
    }
    return !r->cycle.status.is_redefined && cycle_is_current(&r->cycle);
}

static void step(struct runner *r, struct cycle_event e)
{
    _cleanup_inputs_ struct inputs *newest = NULL;
    const bool was_writing = cycle_is_writing(&r->cycle);

    if (r->cycle.state == CYCLE_STOPPED) {
        if (e.kind == EVENT_RECHECKED) {
            /* end() has left the timer open until this canceled verify has ended. */
            uv_close((uv_handle_t *)&r->timer, on_closed);
        }
        return;
    }
    for (bool has_event = true; has_event;) {
        const struct cycle_facts facts = runner_facts(r);
        const struct cycle_action action = cycle_step(&r->cycle, &facts, &e);

        inputs_replace(&newest, NULL);
        e = (struct cycle_event){.kind = EVENT_DONE};
        has_event = heed(r, action.notices, &e) || work(r, &action, &e, &newest);
    }
    runner_wake_monitor(r);
    r->env->on_step(r->data, was_writing && !cycle_is_writing(&r->cycle));
    if (has_retired(r)) {
        r->env->on_retired(r->data);
    }
}

void runner_wake_monitor(struct runner *r)
{
    if (r->cycle.state != CYCLE_STOPPED) {
        arm_timer(r);
    }
}

/* ---- life ---- */

struct runner *runner_new(const struct runner_env *env, struct service *s_consume, void *data)
{
    struct runner *r = xmalloc(sizeof(*r));
    uint64_t seed = 0;

    *r = (struct runner){.env = env,
        .data = data,
        .step = step,
        .s = s_consume,
        .stored = service_ref(s_consume),
        .installed = service_ref(s_consume),
        .times.since_ms = clock_wall_ms()};
    (void)uv_random(NULL, NULL, &seed, sizeof(seed), 0, NULL);
    cycle_init(&r->cycle, seed);
    runner_init_status(r);
    runner_init_values(r);
    runner_init_files(r);
    runner_init_checks(r);
    runner_init_commands(r);
    runner_expect_setup(r, r->s);
    r->times.tried_ms = kept_journal_start_load(env->dir, r->s->name);
    (void)uv_timer_init(env->command.loop, &r->timer);
    r->timer.data = r;
    return r;
}

void runner_stop(struct runner *r)
{
    decree_assert(!r->feed.is_in_tryout);
    if (r->cycle.stop == STOP_NONE) {
        runner_take_kind(r, EVENT_STOP);
    }
}

void runner_retire(struct runner *r)
{
    runner_set_service(r, service_ref(r->feed.s));
    r->will_retire = true;
    runner_wake(r, EVENT_WAKE);
}

/* ---- news ---- */

void runner_tell(struct runner *r, struct cycle_event e)
{
    step(r, e);
}

void runner_take_crash(struct runner *r, const char *unit, bool is_retry)
{
    _cleanup_str_list_ struct str_list units = service_units(r->s, UNIT_ANY_VERB);
    const bool is_dependent = !r->reloads.is_back && str_list_has(&r->units.interrupted, unit);
    const bool is_concerned =
        str_list_has(&units, unit) || str_list_has(&r->units.owned, unit) || is_dependent;

    if (is_retry && !str_list_has(&r->units.changed, unit)) {
        runner_wake_monitor(r);
        return;
    }
    if (!runner_is_off(r) && !runner_is_retired(r) && is_concerned) {
        log_warn("its unit has crashed unit=%s service=%s", unit, r->s->name);
        step(r, (struct cycle_event){.kind = EVENT_CRASH, .unit = unit});
    }
}

void runner_go_on(struct runner *r)
{
    const enum attempt_state state = r->cycle.attempt.state;
    const bool has_yielded = state == ATTEMPT_YIELDING && !r->env->others_write(r->data);
    const bool has_drained = state == ATTEMPT_DRAINING && !runner_awaits_drain(r);

    if (has_yielded || has_drained) {
        runner_take_kind(r, EVENT_DONE);
    } else if (state == ATTEMPT_RETURNING && !drains_are_returning(r->env->drains)) {
        runner_take(r, runner_return_event(r));
    }
}

bool runner_yield(struct runner *r)
{
    if (r->cycle.state == CYCLE_ASKING && (!r->cycle.news.is_dirty || r->env->feeds->is_paused)) {
        runner_wake(r, EVENT_WAKE);
    }
    return r->cycle.state <= CYCLE_QUIET && !service_command_is_running(&r->signs.verify);
}

const struct cycle *runner_cycle(const struct runner *r)
{
    return &r->cycle;
}

struct monitor *runner_monitor(struct runner *r)
{
    return &r->cycle.monitor;
}

void runner_forgive(struct runner *r)
{
    monitor_forgive(&r->cycle.monitor);
    runner_wake_monitor(r);
}
