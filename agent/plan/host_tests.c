/* Each runner runs the signs of its own service, so this file only asks them and sums them up. The
 * connection has no runner. It gets a monitor of its own, in which it stands for `verify`. */
#include "host_tests.h"

#include "clock.h"

enum {
    RUNNING_MAX = 16, /* a host may have a thousand services */
    CONNECT_MS = 2000,
};

struct host_tests {
    struct host_tests_env env;
    struct monitor connection;
    struct finding no_connection;
    struct health_probe *probe;
    char *url; /* owned; of the probe */
    uv_timer_t timer;
};

/* ---- the connection ---- */

/* "://HOST:PORT"; NULL for a unix socket. */
static const char *store_address(const struct host_tests *t)
{
    const char *address = strstr(v3_client_endpoint(source_client(t->env.set->source)), "://");

    return address != NULL && address[strlen("://")] != '/' ? address : NULL;
}

static struct monitor_facts connection_facts(const struct host_tests *t)
{
    return (struct monitor_facts){.now_ms = clock_boot_ms(),
        .service = "",
        .has_sign[SIGN_VERIFY] = store_address(t) != NULL,
        .timeout_ms = baseline_connection_timeout_ms(t->env.call)};
}

static void on_probe(void *data, enum catalog_status status, const char *output)
{
    struct host_tests *t = data;
    const struct monitor_facts f = connection_facts(t);
    const bool ok = status == CATALOG_PASSING;

    monitor_end_run(&t->connection, &f, &(struct monitor_result){.ok = ok, .why.cause = output});
    if (!ok) {
        finding_setf(&t->no_connection, SERVICE_VERIFY_FAILED, NULL,
            "no new connection reaches the store: %s", output);
    }
    t->probe = health_probe_free(t->probe);
    t->env.on_news(t->env.data);
}

static void on_timer(uv_timer_t *timer)
{
    const struct host_tests *t = timer->data;

    t->env.on_news(t->env.data);
}

static enum health_state step_connection(struct host_tests *t)
{
    const struct monitor_facts f = connection_facts(t);
    const uint64_t due_ms = monitor_deadline_ms(&t->connection, &f);

    if (monitor_begin_run(&t->connection, &f)) {
        free(t->url);
        t->url = xasprintf("tcp%s", store_address(t));
        t->probe = announcer_probe(t->env.set->runners.announcer,
            &(struct health_probe_spec){
                .url = t->url, .timeout_ms = CONNECT_MS, .on_result = on_probe, .data = t});
    } else if (due_ms != 0) {
        (void)uv_timer_start(&t->timer, on_timer, due_ms - f.now_ms + 1, 0);
    }
    return monitor_state(&t->connection, &f);
}

/* ---- the services ---- */

static enum health_state state_of(const struct service_entry *e)
{
    const struct monitor_facts f = runner_monitor_facts(e->runner);

    return e->is_leaving ? HEALTH_WELL : monitor_state(runner_monitor(e->runner), &f);
}

/* Returns 0 without a due test, since the count then serves nothing. */
static size_t count_running(const struct host_tests *t)
{
    bool is_any_due = false;
    size_t n = 0;

    service_set_for_each_with_guests (e, t->env.set) {
        is_any_due = is_any_due || e->is_test_due;
    }
    service_set_for_each_with_guests (e, t->env.set) {
        n += is_any_due && state_of(e) == HEALTH_PENDING;
    }
    return n;
}

enum health_state host_tests_step(struct host_tests *t)
{
    enum health_state all;
    size_t n_running;

    if (t == NULL) {
        return HEALTH_WELL;
    }
    all = step_connection(t);
    n_running = count_running(t);
    service_set_for_each_with_guests (e, t->env.set) {
        if (e->is_test_due && n_running < RUNNING_MAX) {
            e->is_test_due = false;
            monitor_ask(runner_monitor(e->runner));
            runner_wake_monitor(e->runner);
            n_running += state_of(e) == HEALTH_PENDING;
        }
        all = MAX(all, state_of(e));
    }
    return all;
}

void host_tests_ask(struct host_tests *t, unsigned parts)
{
    service_set_for_each_with_guests (e, t->env.set) {
        const bool is_named =
            (parts & (e->feed->is_in_tryout ? TEST_CHANGED : TEST_UNCHANGED)) != 0;
        const bool is_running = runner_monitor(e->runner)->run.is_asked;

        if (is_named && !(is_running && (parts & TEST_UNLESS_RUNNING) != 0)) {
            e->is_test_due = true;
        }
    }
    if ((parts & TEST_CONNECTION) != 0) {
        monitor_ask(&t->connection);
    }
}

void host_tests_judge(struct host_tests *t)
{
    const struct monitor_facts connection = connection_facts(t);

    if (t->env.call->is_forced) {
        return;
    }
    monitor_judge(&t->connection, &connection, JUDGE_CRASHES);
    service_set_for_each (e, t->env.set) {
        const struct monitor_facts f = runner_monitor_facts(e->runner);

        monitor_judge(runner_monitor(e->runner), &f, JUDGE_CRASHES);
    }
}

/* ---- baselines ---- */

static enum baseline baseline_of(const struct service_entry *e, const struct host_call *call)
{
    const bool has_verify = runner_monitor_facts(e->runner).has_sign[SIGN_VERIFY];
    const enum service_state state = runner_status(e->runner).state;

    if (call != NULL && call->has_baseline) {
        return baseline_by_call(call, e->name, state);
    }
    if (!e->feed->is_in_tryout) {
        if (has_verify && baseline_is_stuck(state)) {
            return BASELINE_FAILS;
        }
        return call != NULL && e->passed_plan != 0 && e->passed_plan == call->plan
            ? BASELINE_PASSES
            : BASELINE_UNKNOWN;
    }
    /* For a service that is about to change, the state counts only if nothing can test it. */
    return !has_verify && state == SERVICE_DOWN ? BASELINE_FAILS : BASELINE_UNKNOWN;
}

/* An operator may drain a host at any time, so the announced check gets its baseline in the turn.
 */
struct host_tests *host_tests_new(const struct host_tests_env *env)
{
    const enum baseline instance = env->call != NULL ? BASELINE_UNKNOWN : BASELINE_NONE;
    const uint64_t now_ms = clock_boot_ms();
    struct host_tests *t = xcalloc(1, sizeof(*t));

    t->env = *env;
    (void)uv_timer_init(env->set->runners.command.loop, &t->timer);
    t->timer.data = t;
    service_set_for_each (e, env->set) {
        const enum baseline verify = baseline_of(e, env->call);

        if (verify == BASELINE_UNKNOWN) {
            runner_forget_pages(e->runner);
        }
        monitor_watch(runner_monitor(e->runner), now_ms, verify, instance);
    }
    monitor_watch(&t->connection, now_ms, baseline_of_connection(env->call), BASELINE_NONE);
    host_tests_ask(t, TEST_ALL);
    (void)host_tests_step(t);
    return t;
}

static void on_closed(uv_handle_t *timer)
{
    free(timer->data);
}

struct host_tests *host_tests_free(struct host_tests *t)
{
    if (t == NULL) {
        return NULL;
    }
    service_set_for_each_with_guests (e, t->env.set) {
        e->is_test_due = false;
        runner_unwatch(e->runner);
        runner_wake_monitor(e->runner);
    }
    (void)health_probe_free(t->probe);
    monitor_deinit(&t->connection);
    finding_clear(&t->no_connection);
    free(t->url);
    uv_close((uv_handle_t *)&t->timer, on_closed);
    return NULL;
}

/* ---- questions ---- */

/* A service that is down repeats its reload, and no test can run meanwhile. Then its earlier state
 * counts. The host judges it again before its turn. */
static bool is_failing(const struct service_entry *e)
{
    const struct monitor *m = runner_monitor(e->runner);
    const bool has_verify = runner_monitor_facts(e->runner).has_sign[SIGN_VERIFY];

    if (has_verify && m->watch.signs[SIGN_VERIFY].baseline == BASELINE_UNKNOWN) {
        return e->has_failed_plan || runner_cycle(e->runner)->failures > 0;
    }
    return monitor_was_broken(m);
}

struct host_health host_tests_baseline(const struct host_tests *t, struct arena *a)
{
    struct host_health health = {.cannot_connect = monitor_was_broken(&t->connection)};

    service_set_for_each (e, t->env.set) {
        if (is_failing(e)) {
            texts_add(a, &health.failing, e->name);
        }
        if (runner_is_left_down(e->runner)) {
            texts_add(a, &health.left_down, e->name);
        }
        if (runner_has_working_page(e->runner)) {
            texts_add(a, &health.serving, e->name);
        }
        health.n_failing_pages += runner_count_excused_pages(e->runner);
    }
    return health;
}

void host_tests_remember(const struct host_tests *t, int64_t plan)
{
    service_set_for_each (e, t->env.set) {
        e->has_failed_plan = is_failing(e);
        e->passed_plan = e->has_failed_plan ? 0 : plan;
    }
}

struct texts host_tests_recovered(const struct host_tests *t, struct arena *a)
{
    struct texts names = {0};

    service_set_for_each (e, t->env.set) {
        if (texts_have(t->env.call->doubted, e->name) &&
            monitor_was_well(runner_monitor(e->runner))) {
            texts_add(a, &names, e->name);
        }
    }
    return names;
}

bool host_tests_are_useless(const struct host_tests *t)
{
    bool has_signs = false;

    service_set_for_each (e, t->env.set) {
        const struct monitor_facts f = runner_monitor_facts(e->runner);
        const enum sign_id best = f.has_sign[SIGN_VERIFY] ? SIGN_VERIFY : SIGN_INSTANCE;

        if (!f.has_sign[best]) {
            continue;
        }
        if (runner_monitor(e->runner)->watch.signs[best].baseline != BASELINE_FAILS) {
            return false;
        }
        has_signs = true;
    }
    return has_signs;
}

const struct finding *host_tests_failure(const struct host_tests *t, const char **ret_service)
{
    service_set_for_each_with_guests (e, t->env.set) {
        const struct finding *failure = &runner_monitor(e->runner)->watch.failure;

        if (finding_is_set(failure)) {
            *ret_service = e->name;
            return failure;
        }
    }
    *ret_service = "";
    return finding_is_set(&t->connection.watch.failure) ? &t->no_connection : NULL;
}
