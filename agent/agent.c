/* The agent's life. It ties the parts together: the configuration makes services and a mirror
 * (agent_config.c); the store changes the mirror, which makes services dirty; services report to
 * the store (agent_services.c). */
#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <signal.h>
#include <sys/stat.h>

#include "agent_impl.h"
#include "announcer.h"
#include "file.h"
#include "log.h"
#include "notify.h"
#include "preview.h"

/* ---- stop ---- */

void agent_stop_if_idle(struct agent *a)
{
    if (a->state == AGENT_STOPPING && list_empty(&a->services) && a->reporter == NULL &&
        (a->program == NULL || program_is_unstarted(a->program) || program_has_ended(a->program))) {
        a->state = AGENT_STOPPED;
        uv_stop(&a->loop);
    }
}

static void on_reporter_stopped(void *data)
{
    struct agent *a = data;

    a->reporter = reporter_free(a->reporter);
    agent_stop_if_idle(a);
}

static void on_stop_limit(uv_timer_t *timer)
{
    struct agent *a = timer->data;

    list_for_each_safe (it, &a->services) {
        struct agent_service *as = list_entry(it, struct agent_service, link);

        log_warn("stopping: a reload is still running and is left to finish service=%s",
            reconciler_service(as->reconciler)->name);
        reconciler_abandon(as->reconciler);
    }
}

void agent_stop(struct agent *a)
{
    a->state = AGENT_STOPPING;
    notifier_stop(&a->notifier);
    (void)uv_timer_start(&a->timer, on_stop_limit, AGENT_STOP_MS, 0);
    (void)uv_timer_stop(&a->interval_timer);
    agent_origin_note(a);
    agent_origin_reset(a);
    a->sync = sync_free(a->sync);
    a->consul = consul_free(a->consul);
    agent_site_stop(a->site);
    a->planner = planner_free(a->planner);
    a->why = why_free(a->why);
    a->rights = agent_rights_free(a->rights);
    a->drift = drift_free(a->drift);
    list_for_each_safe (it, &a->services) {
        reconciler_stop(list_entry(it, struct agent_service, link)->reconciler);
    }
    if (a->reporter != NULL) {
        reporter_stop(a->reporter, on_reporter_stopped, a);
    }
    agent_stop_if_idle(a);
}

/* ---- --once ---- */

static void fail(struct agent *a)
{
    a->exit_code = a->o->ct != NULL ? AGENT_CT_FAILED : 1;
    agent_stop(a);
}

/* Nothing is known of the store yet. */
static bool is_waiting(const struct agent_service *as)
{
    struct service_status s = reconciler_status(as->reconciler);

    return s.condition == SERVICE_WAITING && s.error[0] == '\0';
}

static void on_look(uv_timer_t *timer)
{
    struct agent *a = timer->data;
    bool has_failed = a->n_faults > 0;

    if (a->state != AGENT_RUNNING) {
        return;
    }
    if (a->is_refused && a->o->once) { /* waiting would not help */
        fail(a);
        return;
    }
    if (agent_site_is_unread(a)) {
        return;
    }
    if (!a->o->once) {
        agent_exec_start_if_ready(a);
        return;
    }
    list_for_each (it, &a->services) {
        struct agent_service *as = list_entry(it, struct agent_service, link);
        struct service_status s = reconciler_status(as->reconciler);

        if (!reconciler_is_at_rest(as->reconciler) || as->is_dirty || is_waiting(as) ||
            (a->o->ct != NULL && s.condition == SERVICE_MISSING_KEY)) {
            return;
        }
        if (!service_condition_is_right(s.condition) || s.is_stale ||
            (a->o->ct != NULL && s.condition != SERVICE_OK)) {
            has_failed = true;
        }
    }
    if (has_failed) {
        fail(a);
        return;
    }
    if (a->program != NULL) {
        program_start(a->program);
    }
    agent_stop(a);
}

void agent_check_once_later(struct agent *a)
{
    if ((a->o->once || a->program != NULL) && a->state == AGENT_RUNNING) {
        (void)uv_timer_start(&a->look_timer, on_look, 0, 0);
    }
}

/* The limit is for the store. A reload may take longer, and so may a read on a slow link. */
static void on_once_limit(uv_timer_t *timer)
{
    struct agent *a = timer->data;
    bool waits = agent_site_is_unread(a);

    if (a->sync != NULL && sync_is_reading(a->sync)) {
        return;
    }
    list_for_each (it, &a->services) {
        waits = waits || is_waiting(list_entry(it, struct agent_service, link));
    }
    if (waits) {
        log_error(
            "the store gave no values within %d ms, the files stay as they are", AGENT_ONCE_MS);
        fail(a);
    }
}

/* ---- start ---- */

/* One agent at a time. fcntl's lock belongs to the process: a child that was forked for a command
 * when the agent was killed does not hold it, as it would hold flock's until it runs the command.
 */
static int lock_state(struct agent *a, struct err *reterr)
{
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    int rc;

    a->lock_fd = openat(a->state_fd, "LOCK", O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (a->lock_fd >= 0 && fcntl(a->lock_fd, F_SETLK, &lock) == 0) {
        return 0;
    }
    rc = -errno;
    if (a->lock_fd >= 0 && (rc == -EACCES || rc == -EAGAIN)) {
        return err_set(reterr, -EBUSY,
            "the state directory %s is in use by another agent, which keeps the files up to date: "
            "end that agent, or name another --state-dir for other services",
            a->o->state_dir);
    }
    return err_because(reterr, rc, "cannot lock %s/LOCK", a->o->state_dir);
}

static int open_directory(struct agent *a, const char *name, int *ret_fd, struct err *reterr)
{
    if (mkdirat(a->state_fd, name, 0700) < 0 && errno != EEXIST) {
        return err_because(reterr, -errno, "cannot create %s/%s", a->o->state_dir, name);
    }
    *ret_fd = openat(a->state_fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    return *ret_fd >= 0 ? 0
                        : err_because(reterr, -errno, "cannot open %s/%s", a->o->state_dir, name);
}

static int open_state(struct agent *a, struct err *reterr)
{
    const char *dir = a->o->state_dir;
    int rc = dir_make(dir, reterr);
    struct stat st;

    if (rc < 0) {
        return rc;
    }
    a->state_fd = open(dir, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (a->state_fd < 0 || fstat(a->state_fd, &st) < 0) {
        return err_because(
            reterr, -errno, "cannot open the state directory %s (--state-dir names another)", dir);
    }
    if (st.st_uid != geteuid() || (st.st_mode & 022) != 0) {
        return err_set(reterr, -EPERM,
            "others could write in the state directory %s, and so into all files of the services: "
            "name another --state-dir, or run chown and chmod 0700 on it",
            dir);
    }
    rc = lock_state(a, reterr);
    rc = rc == 0 ? open_directory(a, "services", &a->services_fd, reterr) : rc;
    rc = rc == 0 ? open_directory(a, "replaced", &a->replaced_fd, reterr) : rc;
    rc = rc == 0 ? open_directory(a, "groups", &a->groups_fd, reterr) : rc;
    return rc == 0 ? open_directory(a, "output", &a->output_fd, reterr) : rc;
}

static void on_interval(uv_timer_t *timer)
{
    (void)agent_reload(timer->data, reconciler_look);
}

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
    (void)setenv(variable, "16", 0);
    (void)uv_queue_work(&a->loop, &a->first_job, do_nothing, NULL);
    if (is_ours) {
        (void)unsetenv(variable);
    }
}

static void init_handles(struct agent *a)
{
    if (uv_loop_init(&a->loop) < 0) {
        decree_fatal("no event loop can be made");
    }
    start_threads(a);
    (void)uv_timer_init(&a->loop, &a->timer);
    (void)uv_timer_init(&a->loop, &a->look_timer);
    (void)uv_timer_init(&a->loop, &a->interval_timer);
    a->timer.data = a->look_timer.data = a->interval_timer.data = a;
    agent_signals_start(a);
    agent_exec_init(a);
}

static void on_lease(void *data, int64_t lease)
{
    rollouts_set_lease(((struct agent *)data)->rollouts, lease);
}

static void encode_mirror(void *data, struct strbuf *out)
{
    mirror_save(((struct agent *)data)->mirror, out);
}

static int start(struct agent *a, struct err *reterr)
{
    struct services_config c = {0};
    bool has_store = a->o->preview == PREVIEW_NONE && a->o->values == NULL && a->o->consul == NULL;
    int rc = 0;

    if (strchr(a->o->name, '/') != NULL || a->o->name[0] == '\0') {
        return err_set(
            reterr, -EINVAL, "the agent's name '%s' is part of a key: no slash in it", a->o->name);
    }
    rc = a->o->takes_site ? 0 : agent_load_config(a, agent_site(a), &c, reterr);
    if (rc < 0) {
        return rc;
    }
    rc = a->o->preview == PREVIEW_NONE ? open_state(a, reterr) : 0;
    if (rc == 0) {
        rc = a->o->consul != NULL ? agent_consul_start(a, reterr) : agent_make_client(a, reterr);
    }
    if (rc == 0 && a->o->takes_site) { /* its services are in the state directory */
        agent_site_start(a);
        rc = agent_load_config(a, agent_site(a), &c, reterr);
    }
    if (rc == 0 && a->program != NULL && c.n_faults > 0 && c.faults[0].group == NULL) {
        rc = err_set(reterr, -EINVAL, "%s", c.faults[0].text); /* the program would lack files */
    }
    if (rc < 0) {
        services_config_deinit(&c);
        return rc;
    }
    if (has_store) {
        a->marks = marks_new(a->client, a->o->state_dir);
    }
    if (!a->o->once && has_store) {
        a->reporter = reporter_new(&a->loop, a->client, a->o->name, agent_describe, on_lease, a);
        a->announcer = announcer_new(&a->loop, a->client, a->o->name, a->o->address);
        a->rollouts = rollouts_new(&(struct rollouts_env){.loop = &a->loop,
            .client = a->client,
            .host = a->o->name,
            .groups_fd = a->groups_fd,
            .reach = agent_reach,
            .data = a});
    }
    if (!a->o->once && a->o->preview == PREVIEW_NONE && a->o->values == NULL) {
        a->saver = saver_new(&a->loop, a->state_fd, SAVER_MIRROR, encode_mirror, a);
    }
    a->drift =
        !a->o->once && a->o->ct == NULL ? drift_new(&a->loop, &agent_drift_handler, a) : NULL;
    log_info("agent starts name=%s services=%zu wrong=%zu conf_dir=%s endpoint=%s", a->o->name, c.n,
        c.n_faults, a->o->conf_dir, v3_client_endpoint(a->client));
    notify_ready();
    a->mirror = agent_plan(a); /* of nothing yet */
    agent_take_config(a, &c);
    mirror_free(a->mirror);
    a->mirror = agent_plan(a);
    /* A single run must fail without the store: the saved keys may be of any age. */
    a->has_saved_keys = a->saver != NULL && saver_restore(a->state_fd, a->mirror);
    if (has_store) {
        agent_origin_start(a);
    }
    return 0;
}

/* For `systemctl status`. */
static char *describe(void *data)
{
    struct agent *a = data;
    size_t n = 0, n_ok = 0;

    list_for_each (it, &a->services) {
        const struct agent_service *as = list_entry(it, struct agent_service, link);

        n++;
        n_ok += reconciler_status(as->reconciler).condition == SERVICE_OK;
    }
    return xasprintf("%zu of %zu services ok%s%s", n_ok, n,
        a->n_faults > 0 ? "; conf.d has a mistake" : "",
        n > 0 && !a->is_online && a->o->values == NULL ? "; waits for the store" : "");
}

static void run(struct agent *a)
{
    notifier_start(&a->notifier, &a->loop, describe, a);
    a->state = AGENT_RUNNING;
    agent_follow(a);
    agent_site_read(a);
    if (a->o->once) {
        (void)uv_timer_start(&a->timer, on_once_limit, AGENT_ONCE_MS, AGENT_ONCE_MS);
    }
    agent_check_once_later(a); /* without any service, all is done */
    if (a->o->interval_ms != 0) {
        (void)uv_timer_start(&a->interval_timer, on_interval, a->o->interval_ms, a->o->interval_ms);
    }
    (void)uv_run(&a->loop, UV_RUN_DEFAULT);
    a->origin = agent_origin_free(a->origin);
    a->saver = saver_free(a->saver);
    log_info("stopped");
}

static void close_handles(struct agent *a)
{
    a->site = agent_site_free(a->site);
    for (size_t i = 0; i < ARRAY_SIZE(a->signals); i++) {
        uv_close((uv_handle_t *)&a->signals[i], NULL);
    }
    uv_close((uv_handle_t *)&a->timer, NULL);
    uv_close((uv_handle_t *)&a->look_timer, NULL);
    uv_close((uv_handle_t *)&a->interval_timer, NULL);
    a->drift = drift_free(a->drift);
    a->announcer = announcer_free(a->announcer);
    a->program = program_free(a->program);
    a->consul = consul_free(a->consul);
    a->rollouts = rollouts_free(a->rollouts);
    a->marks = marks_free(a->marks);
    v3_client_free(a->client);
    credentials_renewer_free(a->renewer);
    (void)uv_run(&a->loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&a->loop);
}

int agent_run(const struct agent_options *o)
{
    struct agent a = {.o = o,
        .state_fd = -1,
        .lock_fd = -1,
        .services_fd = -1,
        .replaced_fd = -1,
        .groups_fd = -1,
        .output_fd = -1};
    _cleanup_err_ struct err e = {0};
    int rc;

    list_init(&a.services);
    init_handles(&a);
    rc = start(&a, &e);
    if (rc < 0) {
        log_error("cannot start: %s", e.text);
        a.exit_code =
            notify_failure(rc, e.text, o->ct != NULL ? AGENT_CT_FAILED : AGENT_CANNOT_START);
    } else {
        run(&a);
    }
    close_handles(&a);
    credentials_deinit(&a.credentials);
    free(a.endpoints);
    mirror_free(a.mirror);
    service_faults_free(a.faults, a.n_faults);
    cleanup_close_(&a.groups_fd);
    cleanup_close_(&a.output_fd);
    cleanup_close_(&a.replaced_fd);
    cleanup_close_(&a.services_fd);
    cleanup_close_(&a.lock_fd);
    cleanup_close_(&a.state_fd);
    return o->preview == PREVIEW_NONE || o->ct != NULL ? a.exit_code
        : a.exit_code != 0                             ? PREVIEW_FAILED
                                                       : a.preview_outcome;
}
