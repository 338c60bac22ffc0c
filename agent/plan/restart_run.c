/*     NEW -> DRAINING -> RESTARTING -> VERIFYING -> CONFIRMING -> PAUSING -> ... -> DONE
 *                                          ^                        |
 *                                          +------------------------+
 *
 * As after a reload, verify and the announced check are repeated until their timeout, and must pass
 * a second time after a pause. A failure has no way back, so the service stays as it is. */
#include "restart_run.h"

#include "clock.h"
#include "drain.h"
#include "instance_check.h"
#include "log.h"

enum { RETRY_MS = 100 };

enum restart_state {
    RESTART_NEW,
    RESTART_DRAINING,
    RESTART_RESTARTING,
    RESTART_VERIFYING,
    RESTART_CONFIRMING, /* the announced check */
    RESTART_PAUSING,
    RESTART_FAILED,
    RESTART_DONE,
};

struct restart_run {
    struct restart_run_env env;
    struct service *s; /* a reference */
    enum restart_state state;
    bool is_ending, has_passed_once;
    uint64_t deadline_ms; /* for a pass */
    struct drain *drain;
    struct service_command command;
    struct instance_check instance;
    uv_timer_t timer;
};

static void verify(uv_timer_t *timer);

/* ---- ends ---- */

static void conclude(struct restart_run *r, enum restart_state state)
{
    struct service_set *set = r->env.set;
    const struct service_entry *e = service_set_find(set, r->s->name);

    decree_assert(!service_command_is_running(&r->command) && r->state < RESTART_FAILED);
    r->state = state;
    (void)uv_timer_stop(&r->timer);
    (void)instance_check_cancel(&r->instance);
    r->drain = drain_end(r->drain);
    if (e != NULL) {
        runner_note_taken(e->runner);
    }
    source_lend(set->source, (struct texts){0});
    r->env.on_news(r->env.data);
}

static void fail(struct restart_run *r, enum service_state state, const struct reason *why)
{
    _cleanup_(finding_clear) struct finding failure = {0};

    finding_setf(&failure, state, why, "%s: %s",
        state == SERVICE_DOWN ? "the restart has failed" : "after the restart", why->cause);
    log_warn("%s service=%s", failure.reason.cause, r->s->name);
    r->env.on_failure(r->env.data, r->s, &failure);
    conclude(r, r->is_ending ? RESTART_DONE : RESTART_FAILED);
}

/* ---- verifying ---- */

static void verify_after(struct restart_run *r, uint64_t ms)
{
    r->state = RESTART_PAUSING;
    (void)uv_timer_start(&r->timer, verify, ms, 0);
}

static void begin_verifying(struct restart_run *r, uint64_t pause_ms)
{
    r->deadline_ms = clock_boot_ms() + pause_ms + r->s->verify.timeout_ms;
    verify_after(r, pause_ms);
}

static void after_failed_test(struct restart_run *r, const struct reason *why)
{
    if (clock_boot_ms() < r->deadline_ms) {
        verify_after(r, RETRY_MS);
    } else {
        fail(r, SERVICE_VERIFY_FAILED, why);
    }
}

static void after_pass(struct restart_run *r)
{
    if (r->has_passed_once) {
        conclude(r, RESTART_DONE);
        return;
    }
    r->has_passed_once = true;
    r->drain = drain_end(r->drain);
    begin_verifying(r, MAX(r->s->delays.settle_ms, r->s->delays.second_verify_ms));
}

static void on_instance(struct instance_check *c, const char *cause)
{
    struct restart_run *r = container_of(c, struct restart_run, instance);

    if (cause != NULL) {
        after_failed_test(r, &(struct reason){.cause = cause});
    } else {
        after_pass(r);
    }
}

static void confirm(struct restart_run *r)
{
    r->state = RESTART_CONFIRMING;
    if (!instance_check_start(&r->instance, &r->s->announce, r->s->verify.timeout_ms)) {
        after_pass(r);
    }
}

static void on_verify(struct service_command *c)
{
    struct restart_run *r = container_of(c, struct restart_run, command);
    const struct reason why = service_command_reason(c);

    if (r->is_ending) {
        conclude(r, RESTART_DONE);
    } else if (c->ok) {
        confirm(r);
    } else {
        after_failed_test(r, &why);
    }
}

static void verify(uv_timer_t *timer)
{
    struct restart_run *r = timer->data;
    const struct service_entry *e = service_set_find(r->env.set, r->s->name);

    r->state = RESTART_VERIFYING;
    if (e == NULL || runner_verify(e->runner, &r->command, on_verify) == 0) {
        confirm(r);
    }
}

/* ---- restarting ---- */

static void on_restart(struct service_command *c)
{
    struct restart_run *r = container_of(c, struct restart_run, command);
    const struct reason why = service_command_reason(c);

    if (!c->ok) {
        fail(r, SERVICE_DOWN, &why);
    } else if (r->is_ending || c->found_stopped) {
        conclude(r, RESTART_DONE);
    } else {
        log_info("restarted service=%s", r->s->name);
        begin_verifying(r, 0);
    }
}

static void restart(void *data)
{
    struct restart_run *r = data;

    r->state = RESTART_RESTARTING;
    service_command_start(&r->command, r->s, &r->s->restart, NULL, NULL, NULL, on_restart);
}

void restart_run_start(struct restart_run *r)
{
    const struct announce_spec *spec = &r->s->announce;

    decree_assert(r->state == RESTART_NEW);
    r->state = RESTART_DRAINING;
    if (spec->drain_ms != 0) {
        r->drain = drain_begin(r->instance.announcer, spec, spec->drain_ms, restart, r);
    }
    if (r->drain == NULL) {
        restart(r);
    }
}

/* ---- life ---- */

struct restart_run *restart_run_new(const struct restart_run_env *env)
{
    const struct service_entry *e = service_set_find(env->set, env->service);
    const struct runner_env *runners = &env->set->runners;
    struct restart_run *r;

    if (e == NULL || e->feed->s->group == NULL || e->feed->s->restart.argv == NULL) {
        return NULL;
    }
    if (e->feed->s->is_off) {
        return NULL;
    }
    r = xmalloc(sizeof(*r));
    *r = (struct restart_run){.env = *env,
        .s = service_ref(e->feed->s),
        .command = runners->command,
        .instance = {.announcer = runners->announcer, .done = on_instance}};
    r->command.program = NULL;
    (void)uv_timer_init(runners->command.loop, &r->timer);
    r->timer.data = r;
    source_lend(env->set->source, (struct texts){&r->s->name, 1});
    return r;
}

enum changes_state restart_run_state(const struct restart_run *r)
{
    if (r == NULL || r->state == RESTART_NEW || r->state == RESTART_DONE) {
        return CHANGES_NONE;
    }
    return r->state == RESTART_FAILED ? CHANGES_FAILED : CHANGES_INSTALLING;
}

void restart_run_end(struct restart_run *r)
{
    if (r == NULL) {
        return;
    }
    r->is_ending = true;
    if (r->state >= RESTART_FAILED) {
        r->state = RESTART_DONE;
    } else if (r->state == RESTART_VERIFYING) {
        service_command_cancel(&r->command);
    } else if (r->state != RESTART_RESTARTING) {
        conclude(r, RESTART_DONE);
    }
}

void restart_run_abandon(struct restart_run *r)
{
    if (r != NULL && r->state == RESTART_RESTARTING) {
        service_command_abandon(&r->command);
        conclude(r, RESTART_DONE);
    }
}

static void on_closed(uv_handle_t *timer)
{
    struct restart_run *r = timer->data;

    service_command_deinit(&r->command);
    instance_check_reset(&r->instance);
    (void)service_free(r->s);
    free(r);
}

struct restart_run *restart_run_free(struct restart_run *r)
{
    if (r != NULL) {
        decree_assert(r->state == RESTART_DONE);
        uv_close((uv_handle_t *)&r->timer, on_closed);
    }
    return NULL;
}
