/* The agent's life. It ties the parts together: the source says what the services should be, the
 * service set runs them, and the reporter and the desk of plans answer for them in the store.
 *
 *     STARTING -> RUNNING -> STOPPING (services end, the reporter takes its leave) -> STOPPED */
#include "agent.h"

#include <errno.h>
#include <malloc.h>

#include "change_end.h"
#include "drain_file.h"
#include "file.h"
#include "host_pause.h"
#include "host_status.h"
#include "job_publisher.h"
#include "job_reporter.h"
#include "log.h"
#include "maintenance.h"
#include "notify.h"
#include "old_records.h"
#include "plan_desk.h"
#include "preview.h"
#include "readiness.h"
#include "service_drains.h"
#include "signals.h"
#include "state_queue.h"

enum agent_state { AGENT_STARTING, AGENT_RUNNING, AGENT_STOPPING, AGENT_STOPPED };

struct agent {
    const struct agent_options *o;
    enum agent_state state;
    uv_loop_t loop;
    uv_work_t first_job;
    struct signals signals;
    uv_timer_t timer;      /* the time limit of a stop, or of --once */
    uv_timer_t look_timer; /* --once and exec mode: are all at rest? */
    uv_timer_t interval_timer;
    uv_timer_t ready_timer; /* runs while systemd waits for the end of the start */
    struct notifier notifier;
    struct state_dir dir;
    struct host_pause pause;
    struct source *source;
    struct service_set services;     /* the agent owns the parts in its runner_env */
    struct program *program;         /* of exec mode, or NULL */
    struct reporter *reporter;       /* NULL with --once, and without a store */
    struct plan_desk *plans;         /* likewise */
    struct job_reporter *jobs;       /* likewise, and from the stop on */
    struct job_publisher *runs;      /* with `jobs` */
    struct maintenance *maintenance; /* with `plans`, if the host has a file for drains */
    bool is_displaced;               /* as in struct standing; also before the first standing */
    uint64_t stop_at_ms;             /* on the loop's clock; 0 unless a stop waits for a test */
    enum absence_state reported_absence;
    int exit_code;
};

/* ---- the start under systemd ---- */

static void on_ready_limit(uv_timer_t *)
{
    notify_ready();
}

/* An apply skips a host that has not reported. A script may apply right after a join, an upgrade or
 * `systemctl restart`, so the start ends only with the first report. The wait has a limit, since a
 * host must also boot without its store. */
static void await_first_report(struct agent *a)
{
    if (a->reporter == nullptr) {
        notify_ready();
        return;
    }
    uv_update_time(&a->loop);
    (void)uv_timer_start(&a->ready_timer, on_ready_limit, AGENT_READY_MS, 0);
}

static void end_start(struct agent *a)
{
    if (uv_is_active((uv_handle_t *)&a->ready_timer)) {
        (void)uv_timer_stop(&a->ready_timer);
        notify_ready();
    }
}

/* ---- stop ---- */

static void stop_if_idle(struct agent *a)
{
    if (a->state == AGENT_STOPPING && list_empty(&a->services.entries) && a->reporter == NULL &&
        !plan_desk_is_busy(a->plans) &&
        (a->program == NULL || program_is_unstarted(a->program) || program_has_ended(a->program))) {
        a->state = AGENT_STOPPED;
        uv_stop(&a->loop);
    }
}

static void on_reporter_stopped(void *data)
{
    struct agent *a = data;

    a->reporter = reporter_free(a->reporter);
    stop_if_idle(a);
}

static void on_stop_limit(uv_timer_t *timer)
{
    struct agent *a = timer->data;

    plan_desk_abandon(a->plans);
    service_set_abandon(&a->services);
}

/* Leaves the program of exec mode running. */
static void stop(struct agent *a)
{
    a->state = AGENT_STOPPING;
    end_start(a); /* systemd would take an earlier exit for a failure */
    notifier_stop(&a->notifier);
    (void)uv_timer_start(&a->timer, on_stop_limit, AGENT_STOP_MS, 0);
    (void)uv_timer_stop(&a->interval_timer);
    host_pause_stop(&a->pause);
    maintenance_stop(a->maintenance);
    drains_stop(a->services.runners.drains);
    a->jobs = job_reporter_free(a->jobs);
    a->runs = job_publisher_free(a->runs);
    source_stop(a->source);
    plan_desk_stop(a->plans);
    service_set_stop(&a->services);
    if (a->reporter != NULL) {
        reporter_stop(a->reporter, on_reporter_stopped, a);
    }
    stop_if_idle(a);
}

/* ---- --once and exec mode ---- */

static void fail(struct agent *a)
{
    a->exit_code = a->o->ct != NULL ? AGENT_CT_FAILED : 1;
    stop(a);
}

static void on_look(uv_timer_t *timer)
{
    struct agent *a = timer->data;

    if (a->state != AGENT_RUNNING) {
        return;
    }
    if (!a->o->once) {
        if (program_is_unstarted(a->program) && readiness_of_program(&a->services)) {
            program_start(a->program);
        }
        return;
    }
    switch (readiness_of_run(&a->services)) {
    case RUN_GOES_ON:
        break;
    case RUN_FAILED:
        fail(a);
        break;
    case RUN_SUCCEEDED:
        if (a->program != NULL) {
            program_start(a->program);
        }
        stop(a);
    }
}

/* Looks when the loop has nothing else to do, since a service may still be on its way to rest. */
static void look_later(struct agent *a)
{
    if ((a->o->once || a->program != NULL) && a->state == AGENT_RUNNING) {
        (void)uv_timer_start(&a->look_timer, on_look, 0, 0);
    }
}

/* The limit is for the store. A reload may take longer, and so may a read on a slow link. */
static void on_once_limit(uv_timer_t *timer)
{
    struct agent *a = timer->data;
    const struct sync *sync = source_feeds(a->source)->sync;

    if ((sync == NULL || !sync_is_reading(sync)) && readiness_lacks_store(&a->services)) {
        log_error(
            "the store gave no values within %d ms, the files stay as they are", AGENT_ONCE_MS);
        fail(a);
    }
}

static bool is_changing(void *data)
{
    return service_set_any(&((struct agent *)data)->services, cycle_can_roll_back);
}

static void on_program_end(void *data)
{
    struct agent *a = data;

    if (a->exit_code == 0) {
        a->exit_code = program_exit_code(a->program);
    }
    if (a->state == AGENT_RUNNING) {
        stop(a);
    }
    stop_if_idle(a);
}

/* ---- signals ---- */

enum { GRACE_LOOK_MS = 20 };

static void on_grace_look(uv_timer_t *timer)
{
    struct agent *a = timer->data;

    if (!plan_desk_awaits_pass(a->plans) || uv_now(&a->loop) >= a->stop_at_ms) {
        stop(a);
    }
}

/* A host that leaves with untested files fails the apply on all hosts. An autoscaler stops hosts
 * at any time, so the agent lets a short test end first. A second signal ends that wait. */
static void stop_after_test(struct agent *a)
{
    if (a->stop_at_ms != 0 || a->program != NULL || !plan_desk_awaits_pass(a->plans)) {
        stop(a);
        return;
    }
    log_info("the test of an apply may go on for up to %d s", AGENT_GRACE_MS / 1000);
    a->stop_at_ms = uv_now(&a->loop) + AGENT_GRACE_MS;
    (void)uv_timer_start(&a->timer, on_grace_look, GRACE_LOOK_MS, GRACE_LOOK_MS);
}

static void stop_on_signal(struct agent *a, bool is_kill, int number)
{
    if (is_kill) {
        a->exit_code = AGENT_CT_KILLED;
    } else if (a->o->ct != NULL && a->o->once && a->state == AGENT_RUNNING) {
        a->exit_code = AGENT_CT_FAILED; /* some file is still missing */
    }
    if (a->program != NULL) {
        program_stop(a->program, is_kill ? 0 : number);
    }
    if (a->state == AGENT_RUNNING) {
        log_info("stopping on signal %d", number);
        stop_after_test(a);
    } else if (a->program == NULL) {
        log_info("still stopping: a running command may take up to %d s", AGENT_STOP_MS / 1000);
    }
}

static void on_signal(struct signals *signals, enum signal_meaning meaning, int number)
{
    struct agent *a = container_of(signals, struct agent, signals);

    if (meaning == SIGNAL_STOP || meaning == SIGNAL_KILL) {
        stop_on_signal(a, meaning == SIGNAL_KILL, number);
    } else if (meaning == SIGNAL_PASS && a->program != NULL) {
        program_pass_signal(a->program, number);
    } else if (meaning == SIGNAL_RELOAD && a->state == AGENT_RUNNING &&
        source_reload(a->source, FEED_RETRY)) {
        if (a->program != NULL) {
            program_configure(a->program, a->o->program);
        }
        plan_desk_retry(a->plans);
        log_info("configuration read again wrong=%zu", a->services.n_faults);
    }
}

/* ---- news ---- */

static void wake_drain(const struct agent *a)
{
    struct host_drain *host = drains_host(a->services.runners.drains);

    if (host != nullptr) {
        host_drain_wake(host);
    }
}

static void on_status(void *data, bool is_urgent)
{
    struct agent *a = data;

    wake_drain(a);
    if (a->reporter != NULL && a->state != AGENT_STOPPING) {
        reporter_wake(a->reporter, is_urgent);
    }
    if (a->jobs != NULL) {
        job_reporter_wake(a->jobs);
        job_publisher_wake(a->runs);
    }
    look_later(a);
    stop_if_idle(a);
}

static void on_config(void *data, struct services_config *c_consume)
{
    service_set_configure(&((struct agent *)data)->services, c_consume);
    wake_drain(data);
}

static bool has_unreported_absence(const struct agent *a)
{
    return drains_absence(a->services.runners.drains).state != a->reported_absence;
}

static void on_drain_news(void *data)
{
    struct agent *a = data;

    service_set_take_drain_news(&a->services);
    if (has_unreported_absence(a) || a->reported_absence != ABSENCE_NONE) {
        on_status(a, true);
    }
}

static bool is_rare(void *data, int64_t revision, struct bytes key)
{
    struct agent *a = data;

    return a->reporter != NULL && reporter_note_change(a->reporter, revision, key);
}

/* Also without news: a put of the same value has a new revision. */
static void on_settled(void *data, bool is_urgent)
{
    struct agent *a = data;

    plan_desk_wake(a->plans);
    on_status(a, service_set_take_outcomes(&a->services) || is_urgent);
}

static void on_loaded(void *data)
{
    struct agent *a = data;

    if (a->o->once) {
        (void)uv_timer_again(&a->timer); /* the read may have used nearly all the time */
    }
    if (a->reporter != NULL) {
        reporter_doubt_record(a->reporter);
    }
}

/* consul-template's -once and -dry follow the store too, but are no host in it. */
static void on_plan(void *data, const struct v3_event *event)
{
    plan_desk_take_event(((struct agent *)data)->plans, event);
}

static const struct inputs *installed_values(void *data, const struct service *s)
{
    const struct service_entry *e = service_set_find(&((struct agent *)data)->services, s->name);

    return e != NULL ? cycle_own_values(runner_cycle(e->runner))->kept : NULL;
}

static void on_interval(uv_timer_t *timer)
{
    (void)source_reload(((struct agent *)timer->data)->source, FEED_LOOK);
}

/* ---- pauses and maintenance ---- */

static void on_orders(void *data, const struct host_orders *orders)
{
    struct agent *a = data;

    host_pause_offer(&a->pause, &orders->pause);
    maintenance_offer_reboot(a->maintenance, orders->reboot_group, orders->reboot_ms);
}

/* Applies skip a paused host, so a host that is about to reboot shows a pause too. */
static struct operator_hold shown_pause(const struct agent *a)
{
    const struct operator_hold of_reboot = maintenance_hold(a->maintenance);

    return of_reboot.is_set && !a->pause.order.is_set ? of_reboot : a->pause.order;
}

static void pause_announcer(const struct agent *a)
{
    announcer_pause(a->services.runners.announcer,
        a->is_displaced || maintenance_hides_instances(a->maintenance));
}

static void take_pause(struct agent *a)
{
    source_pause(a->source, shown_pause(a).is_set);
    plan_desk_wake(a->plans);
    on_status(a, true);
}

static void on_maintenance_news(void *data)
{
    pause_announcer(data);
    take_pause(data);
}

static void on_pause_change(struct host_pause *p)
{
    struct agent *a = container_of(p, struct agent, pause);

    maintenance_wake(a->maintenance);
    take_pause(a);
    if (a->o->once && p->order.is_set && a->state == AGENT_RUNNING) {
        fail(a);
    }
}

static bool is_at_rest(void *data)
{
    const struct agent *a = data;
    bool ret = !plan_desk_is_busy(a->plans);

    service_set_for_each (e, &a->services) {
        ret = runner_yield(e->runner) && ret;
    }
    return ret;
}

static bool is_pause_at_rest(struct host_pause *p)
{
    return is_at_rest(container_of(p, struct agent, pause));
}

static enum pause_drain judge_drain(struct host_pause *p, const char **ret_trouble)
{
    return maintenance_judge_pause(container_of(p, struct agent, pause)->maintenance, ret_trouble);
}

static int load_pause(struct agent *a, struct err *reterr)
{
    a->pause = (struct host_pause){
        &a->dir, on_pause_change, .is_at_rest = is_pause_at_rest, .judge_drain = judge_drain};
    host_pause_load(&a->pause);
    if (a->o->once && a->pause.order.is_set) {
        return err_set(reterr, -EBUSY, "this host is paused; decree unpause ends that");
    }
    return 0;
}

/* ---- start ---- */

/* A block of this size gets its own mapping, and so returns to the kernel when it is freed. */
constexpr int OWN_MAPPING_BYTES = 512 * 1024;

static void do_nothing(uv_work_t *work)
{
    (void)work;
}

/* Jobs wait for the disk, not for the processor, and a disk syncs many files in the time of one:
 * 16 threads halve the first pass over 1,000 services. libuv reads the variable at the first job.
 * Commands must not inherit it. */
static void start_threads(struct agent *a)
{
    static const char variable[] = "UV_THREADPOOL_SIZE";
    bool is_ours = getenv(variable) == NULL;

    (void)mallopt(M_ARENA_MAX, 2); /* not a heap for each thread */
    /* Otherwise glibc raises this limit to the largest freed block, and keeps such blocks for good.
     */
    (void)mallopt(M_MMAP_THRESHOLD, OWN_MAPPING_BYTES);
    (void)setenv(variable, "16", 0);
    (void)uv_queue_work(&a->loop, &a->first_job, do_nothing, NULL);
    if (is_ours) {
        (void)unsetenv(variable);
    }
}

static void init_handles(struct agent *a)
{
    static const struct program_handler program_handler = {is_changing, on_program_end};
    static const struct source_handler source_handler = {
        on_config, is_rare, on_settled, on_loaded, on_plan, on_orders, installed_values};

    if (uv_loop_init(&a->loop) < 0) {
        decree_fatal("no event loop can be made");
    }
    start_threads(a);
    (void)uv_timer_init(&a->loop, &a->timer);
    (void)uv_timer_init(&a->loop, &a->look_timer);
    (void)uv_timer_init(&a->loop, &a->interval_timer);
    (void)uv_timer_init(&a->loop, &a->ready_timer);
    a->timer.data = a->look_timer.data = a->interval_timer.data = a;
    signals_start(&a->signals, &a->loop);
    if (a->o->program != NULL) {
        a->program = program_new(&a->loop, a->o->program, &program_handler, a);
    }
    a->source = source_new(&a->loop, a->o, &a->dir, &source_handler, a);
}

/* Instances bear the first name. A lost lease of the host does not concern them. */
static void on_standing(void *data, struct standing standing)
{
    struct agent *a = data;
    const struct runner_env *env = &a->services.runners;

    plan_desk_set_standing(a->plans, standing);
    rollouts_set_host(env->rollouts, standing.name, standing.lease, standing.is_displaced);
    if (drains_host(env->drains) != nullptr) {
        host_drain_set_host(drains_host(env->drains), standing.name, standing.lease);
    }
    if (standing.name != NULL || standing.is_displaced) {
        a->is_displaced = standing.is_displaced;
        pause_announcer(a);
        end_start(a);
    }
}

static void on_refused(void *data)
{
    source_doubt_login(((struct agent *)data)->source);
}

static bool is_ahead(const void *source, const struct service *s)
{
    return s->group != NULL && source_is_ahead(source);
}

static char *describe_host(void *data, const char *name)
{
    struct agent *a = data;

    const struct host_orders_status orders = {.pause = shown_pause(a),
        .is_pausing = a->pause.is_pausing,
        .reboot = maintenance_reboot(a->maintenance)};

    a->reported_absence = drains_absence(a->services.runners.drains).state;
    return host_status_describe(&a->services, &orders, name);
}

static bool is_in_turn(void *data)
{
    return plan_desk_is_busy(((struct agent *)data)->plans);
}

static bool is_well(void *data)
{
    const struct agent *a = data;

    /* An operator must see at once that the host has left its balancers, or has returned. */
    const struct reboot_status reboot = maintenance_reboot(a->maintenance).status;

    if (a->pause.order.is_set || has_unreported_absence(a) || reboot_is_under_way(&reboot)) {
        return false;
    }
    service_set_for_each (e, &a->services) {
        const enum service_state state = runner_status(e->runner).state;

        if (state != SERVICE_OK && state != SERVICE_RELOADING) {
            return false;
        }
    }
    return true;
}

static void start_services(struct agent *a)
{
    static const struct reporter_handler reporter_handler = {
        describe_host, on_standing, on_refused, is_in_turn, is_well};
    const struct agent_options *o = a->o;
    struct v3_client *client = source_client(a->source);
    struct runner_env *env = &a->services.runners;

    a->services = (struct service_set){.o = o,
        .source = a->source,
        .runners = {.command = {.loop = &a->loop,
                        .output_fd = a->dir.output_fd,
                        .state_dir = o->state_dir,
                        .is_sandboxed = o->is_sandboxed,
                        .program = a->program,
                        .always_signals = o->ct != NULL},
            .host = o->name,
            .dir = &a->dir,
            .http = v3_http_new(&a->loop),
            .feeds = source_feeds(a->source),
            .marks = agent_uses_store(o) ? marks_new(client, o->state_dir) : NULL,
            .repairs_drift = o->once || o->interval_ms != 0,
            .is_once = o->once},
        .on_status = on_status,
        .data = a};
    service_set_init(&a->services);
    if (!o->once && agent_uses_store(o)) {
        a->reporter = reporter_new(&a->loop, client, o->name, &reporter_handler, a);
        env->announcer = announcer_new(&a->loop, client, o->name, o->address);
        a->is_displaced = true;
        pause_announcer(a);
        announcer_tell_failures(env->announcer, service_set_doubt, &a->services);
        const struct host_drain_env drain_env = service_drains_env(&a->services);

        env->drains = drains_new(env->announcer, &drain_env, on_drain_news, a);
        env->rollouts = rollouts_new(&(struct rollouts_env){.loop = &a->loop,
            .client = client,
            .host = o->name,
            .dir = &a->dir,
            .reach = source_reach,
            .is_apart = is_ahead,
            .data = a->source});
        a->jobs = job_reporter_new(&a->services);
        a->runs = job_publisher_new(&a->services, &a->dir, o->name);
        a->plans = plan_desk_new(&a->services, a->reporter);
    }
    if (drains_host(env->drains) != nullptr) {
        a->maintenance = maintenance_new(&(struct maintenance_env){
            &a->services, &a->pause, is_in_turn, is_at_rest, on_maintenance_news, a});
    }
}

static int open_state(struct agent *a, struct err *reterr)
{
    int rc = state_dir_open(&a->dir, reterr);

    /* The lock of the directory shows that no other agent drains. */
    if (rc == 0 && !a->o->once && !file_exists(a->dir.path, STATE_DRAINED)) {
        drain_file_remove(a->o->drain_file);
    }
    state_queue_open(&a->dir, &a->loop);
    if (rc != 0) {
        return rc;
    }
    rc = record_store_open(&a->dir, reterr);
    if (rc != 0) {
        return rc;
    }
    return old_records_import(&a->dir, reterr);
}

/* Only an agent that takes part in applies can take over the files that its predecessor has left.
 */
static void recover_files(const struct agent *a, struct leftovers *ret)
{
    leftovers_load(ret, &a->dir);
    if (a->o->once || !a->o->takes_site) {
        leftovers_clear(ret);
    }
    change_recover_all(&a->dir, ret->call.services);
}

/* Local files are read before anything is touched. A site is in the state directory. */
static int start(struct agent *a, struct err *reterr)
{
    _cleanup_(services_config_deinit) struct services_config c = {0};
    _cleanup_(leftovers_clear) struct leftovers leftovers = {0};
    int rc = 0;

    if (strchr(a->o->name, '/') != NULL || a->o->name[0] == '\0') {
        return err_set(
            reterr, -EINVAL, "the agent's name '%s' is part of a key: no slash in it", a->o->name);
    }
    rc = a->o->takes_site ? 0 : source_load_config(a->source, NULL, &c, reterr);
    if (rc == 0 && a->o->preview == PREVIEW_NONE) {
        rc = open_state(a, reterr);
    }
    if (rc == 0 && a->o->preview == PREVIEW_NONE) {
        recover_files(a, &leftovers);
        rc = load_pause(a, reterr);
    }
    if (rc == 0) {
        rc = source_connect(a->source, reterr);
    }
    if (rc == 0 && a->o->takes_site) {
        rc = source_load_config(a->source, NULL, &c, reterr);
    }
    if (rc == 0 && a->program != NULL && c.n_faults > 0 && c.faults[0].group == NULL) {
        rc = err_set(reterr, -EINVAL, "%s", c.faults[0].text); /* the program would lack files */
    }
    if (rc < 0) {
        return rc;
    }
    source_pause(a->source, a->pause.order.is_set);
    start_services(a);
    log_info("agent starts name=%s services=%zu wrong=%zu conf_dir=%s endpoint=%s", a->o->name, c.n,
        c.n_faults, a->o->conf_dir, v3_client_endpoint(source_client(a->source)));
    await_first_report(a);
    service_set_configure(&a->services, &c);
    plan_desk_recover(a->plans, &leftovers);
    return 0;
}

/* For `systemctl status`. */
static char *describe(void *data)
{
    struct agent *a = data;
    const struct feeds *feeds = source_feeds(a->source);
    size_t n = 0, n_ok = 0;

    if (a->pause.order.is_set) {
        return xstrdup("paused; decree unpause ends that");
    }
    if (source_refusal(a->source) != NULL) {
        return xasprintf("the store refuses this host: %s", source_refusal(a->source));
    }
    service_set_for_each (e, &a->services) {
        n++;
        n_ok += runner_status(e->runner).state == SERVICE_OK;
    }
    return xasprintf("%zu of %zu services ok%s%s", n_ok, n,
        a->services.n_faults > 0 ? "; conf.d has a mistake" : "",
        n > 0 && !feeds->is_online && !feeds->is_local ? "; waits for the store" : "");
}

static void run(struct agent *a)
{
    notifier_start(&a->notifier, &a->loop, describe, a);
    a->state = AGENT_RUNNING;
    source_start(a->source);
    if (a->pause.order.is_set) { /* no values will wake the services */
        feeds_tell(source_feeds(a->source), FEED_WAKE);
    }
    if (!a->o->once && a->o->preview == PREVIEW_NONE) {
        host_pause_start(&a->pause, &a->loop);
    }
    if (a->o->once) {
        (void)uv_timer_start(&a->timer, on_once_limit, AGENT_ONCE_MS, AGENT_ONCE_MS);
    }
    look_later(a); /* without any service, all is done */
    if (a->o->interval_ms != 0) {
        (void)uv_timer_start(&a->interval_timer, on_interval, a->o->interval_ms, a->o->interval_ms);
    }
    (void)uv_run(&a->loop, UV_RUN_DEFAULT);
}

static void close_handles(struct agent *a)
{
    struct runner_env *env = &a->services.runners;

    signals_close(&a->signals);
    uv_close((uv_handle_t *)&a->timer, NULL);
    uv_close((uv_handle_t *)&a->look_timer, NULL);
    uv_close((uv_handle_t *)&a->interval_timer, NULL);
    uv_close((uv_handle_t *)&a->ready_timer, nullptr);
    a->maintenance = maintenance_free(a->maintenance);
    a->jobs = job_reporter_free(a->jobs);
    a->runs = job_publisher_free(a->runs);
    plan_desk_close(a->plans);
    service_set_deinit(&a->services);
    env->drains = drains_free(env->drains);
    env->http = v3_http_free(env->http);
    env->announcer = announcer_free(env->announcer);
    a->program = program_free(a->program);
    env->rollouts = rollouts_free(env->rollouts);
    env->marks = marks_free(env->marks);
    source_close(a->source);
    (void)uv_run(&a->loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&a->loop);
}

int agent_run(const struct agent_options *o)
{
    struct agent a = {.o = o, .signals = {.o = o, .on_signal = on_signal}};
    _cleanup_err_ struct err e = {0};
    int rc;

    state_dir_init(&a.dir, o->state_dir);
    init_handles(&a);
    rc = start(&a, &e);
    if (rc < 0) {
        log_error("cannot start: %s", e.text);
        a.exit_code =
            notify_failure(rc, e.text, o->ct != NULL ? AGENT_CT_FAILED : AGENT_CANNOT_START);
        if (rc == -EADDRINUSE && a.exit_code == AGENT_CANNOT_START && !o->once) {
            a.exit_code = AGENT_NAME_TAKEN;
        }
    } else {
        run(&a);
    }
    close_handles(&a);
    plan_desk_free(a.plans);
    source_free(a.source);
    host_pause_deinit(&a.pause);
    state_queue_close(&a.dir);
    record_store_close(&a.dir);
    state_dir_close(&a.dir);
    if (rc == 0) {
        log_info("stopped");
    }
    return o->preview == PREVIEW_NONE || o->ct != NULL ? a.exit_code
        : a.exit_code != 0                             ? PREVIEW_FAILED
                                                       : a.services.preview_outcome;
}
