/* Each callback stores its result and starts the timer, which begins the due tests. The test of a
 * service waits for a change of this service, such as new live keys. */
#include "host_tests.h"

#include "clock.h"

enum {
    RUNNING_MAX = 16, /* a host may have a thousand services */
    LOOK_MS = 20,     /* while a due test cannot begin */
    CONNECT_MS = 2000,
    STORE_TIMEOUT_MS = 10 * 1000,
};

struct host_test {
    struct host_tests *owner;
    char *service; /* "": the connection */
    struct health_test test;
    uint64_t timeout_ms;
    struct service_command command;
    struct health_probe *probe;
    char *url; /* of the probe */
};

struct host_tests {
    struct host_tests_env env;
    struct host_test **all;
    size_t n, n_running;
    struct finding failure;
    const char *failed_service;
    uv_timer_t timer;
    bool is_freed;
};

static void step(uv_timer_t *timer);

static void wake(struct host_tests *t, uint64_t ms)
{
    (void)uv_timer_start(&t->timer, step, ms, 0);
}

static bool is_connection(const struct host_test *x)
{
    return x->service[0] == '\0';
}

/* ---- the end ---- */

static void on_closed(uv_handle_t *timer)
{
    struct host_tests *t = timer->data;

    for (size_t i = 0; i < t->n; i++) {
        service_command_deinit(&t->all[i]->command);
        free(t->all[i]->service);
        free(t->all[i]->url);
        free(t->all[i]);
    }
    free(t->all);
    finding_clear(&t->failure);
    free(t);
}

static void close_if_idle(struct host_tests *t)
{
    if (t->n_running == 0) {
        uv_close((uv_handle_t *)&t->timer, on_closed);
    }
}

struct host_tests *host_tests_free(struct host_tests *t)
{
    if (t == NULL) {
        return NULL;
    }
    t->is_freed = true;
    (void)uv_timer_stop(&t->timer);
    for (size_t i = 0; i < t->n; i++) {
        struct host_test *x = t->all[i];

        t->n_running -= x->probe != NULL;
        x->probe = health_probe_free(x->probe);
        x->command.output_fd = -1;
        service_command_cancel(&x->command);
    }
    close_if_idle(t);
    return NULL;
}

/* ---- results ---- */

static void take_result(struct host_test *x, bool ok, const struct reason *why)
{
    struct host_tests *t = x->owner;

    t->n_running--;
    if (t->is_freed) {
        close_if_idle(t);
        return;
    }
    health_test_end(&x->test, ok, clock_boot_ms(), x->timeout_ms);
    if (x->test.has_failed && !finding_is_set(&t->failure)) {
        t->failed_service = x->service;
        finding_setf(&t->failure, SERVICE_VERIFY_FAILED, why, "%s: %s",
            is_connection(x) ? "no new connection reaches the store"
                             : "verify passed earlier in this apply, and fails now",
            why->cause);
    }
    wake(t, 0);
}

static void on_verify(struct service_command *c)
{
    struct reason why = service_command_reason(c);

    take_result(container_of(c, struct host_test, command), c->ok && !c->found_stopped, &why);
}

static void on_probe(void *data, enum catalog_status status, const char *output)
{
    struct host_test *x = data;

    take_result(x, status == CATALOG_PASSING, &(struct reason){.cause = output});
    x->probe = health_probe_free(x->probe);
}

/* ---- starts ---- */

static bool start_probe(struct host_test *x)
{
    const struct service_set *set = x->owner->env.set;
    const char *host = strstr(v3_client_endpoint(source_client(set->source)), "://");

    if (host == NULL || host[strlen("://")] == '/') { /* a unix socket */
        return false;
    }
    free(x->url);
    x->url = xasprintf("tcp%s", host);
    x->timeout_ms = STORE_TIMEOUT_MS;
    x->probe = announcer_probe(set->runners.announcer,
        &(struct health_probe_spec){
            .url = x->url, .timeout_ms = CONNECT_MS, .on_result = on_probe, .data = x});
    return true;
}

static const struct runner *runner_of(const struct host_test *x)
{
    const struct host_tests_env *env = &x->owner->env;
    const struct service_entry *e = service_set_find(env->set, x->service);
    const struct runner *proposed =
        env->find_proposed != NULL ? env->find_proposed(env->data, x->service) : NULL;

    return proposed != NULL || e == NULL ? proposed : e->runner;
}

/* A baseline does not wait for a change, since a reload that hangs already must not hold the plan.
 */
static bool must_wait(const struct host_test *x, const struct runner *r)
{
    if (r == NULL) {
        return false;
    }
    if (runner_is_rechecking(r)) { /* many a verify cannot run twice at once */
        return true;
    }
    return runner_is_changing(r) && x->test.baseline == BASELINE_PASSES;
}

static void start_if_due(struct host_test *x, uint64_t now_ms)
{
    const struct runner *r = runner_of(x);
    bool is_started;

    if (must_wait(x, r) || !health_test_begin(&x->test, now_ms)) {
        return;
    }
    if (is_connection(x)) {
        is_started = start_probe(x);
    } else {
        x->timeout_ms = r != NULL ? runner_verify(r, &x->command, on_verify) : 0;
        is_started = x->timeout_ms != 0;
    }
    x->owner->n_running += is_started;
    if (!is_started) {
        health_test_skip(&x->test);
    }
}

static void step(uv_timer_t *timer)
{
    struct host_tests *t = timer->data;
    const uint64_t now_ms = clock_boot_ms();

    for (size_t i = 0; i < t->n; i++) {
        if (t->all[i]->test.is_due && t->n_running < RUNNING_MAX) {
            start_if_due(t->all[i], now_ms);
        }
        if (t->all[i]->test.is_due) {
            wake(t, LOOK_MS);
        }
    }
    t->env.on_news(t->env.data);
}

void host_tests_ask(struct host_tests *t, bool tests_connection)
{
    for (size_t i = 0; i < t->n; i++) {
        if (tests_connection || !is_connection(t->all[i])) {
            health_test_ask(&t->all[i]->test);
        }
    }
    wake(t, 0);
}

/* ---- the list ---- */

static void add(struct host_tests *t, const char *service, enum test_baseline baseline)
{
    struct host_test *x = xmalloc(sizeof(*x));

    *x = (struct host_test){.owner = t,
        .service = xstrdup(service),
        .test.baseline = baseline,
        .command = t->env.set->runners.command};
    x->command.program = NULL;
    x->command.output_fd = t->env.keeps_output ? x->command.output_fd : -1;
    LIST_ADD(t->all, t->n) = x;
}

void host_tests_add(struct host_tests *t, const char *service)
{
    add(t, service, BASELINE_PASSES);
}

static enum test_baseline baseline_of(
    const struct service_entry *e, const struct host_health *known)
{
    if (known != NULL) {
        return texts_have(known->failing, e->name) ? BASELINE_FAILS : BASELINE_PASSES;
    }
    return service_state_coarse(runner_status(e->runner).state) == HOST_DOWN ? BASELINE_FAILS
                                                                             : BASELINE_UNKNOWN;
}

struct host_tests *host_tests_new(
    const struct host_tests_env *env, const struct host_health *baseline)
{
    struct host_tests *t = xcalloc(1, sizeof(*t));

    t->env = *env;
    (void)uv_timer_init(env->set->runners.command.loop, &t->timer);
    t->timer.data = t;
    service_set_for_each (e, env->set) {
        if (!e->is_leaving && !feed_is_lent(e->feed) && e->feed->s->verify.argv != NULL) {
            add(t, e->name, baseline_of(e, baseline));
        }
    }
    if (baseline != NULL) {
        add(t, "", baseline->cannot_connect ? BASELINE_FAILS : BASELINE_PASSES);
    } else {
        add(t, "", BASELINE_UNKNOWN);
        host_tests_ask(t, true);
    }
    return t;
}

/* ---- questions ---- */

enum health_state host_tests_state(const struct host_tests *t)
{
    enum health_state state = HEALTH_WELL;

    for (size_t i = 0; t != NULL && i < t->n; i++) {
        state = MAX(state, health_test_state(&t->all[i]->test));
    }
    return state;
}

struct host_health host_tests_baseline(const struct host_tests *t, struct arena *a)
{
    struct host_health health = {0};

    for (size_t i = 0; i < t->n; i++) {
        const struct host_test *x = t->all[i];

        if (x->test.baseline == BASELINE_FAILS && is_connection(x)) {
            health.cannot_connect = true;
        } else if (x->test.baseline == BASELINE_FAILS) {
            texts_add(a, &health.failing, x->service);
        }
    }
    return health;
}

bool host_tests_are_useless(const struct host_tests *t)
{
    for (size_t i = 0; i < t->n; i++) {
        if (!is_connection(t->all[i]) && t->all[i]->test.baseline != BASELINE_FAILS) {
            return false;
        }
    }
    return t->n > 1;
}

const struct finding *host_tests_failure(const struct host_tests *t, const char **ret_service)
{
    decree_assert(finding_is_set(&t->failure));
    *ret_service = t->failed_service;
    return &t->failure;
}
