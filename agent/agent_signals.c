/* What signals mean. SIGHUP reads the configuration again; SIGTERM and SIGINT end the agent. A
 * program of exec mode gets all but the first. consul-template names its own signals. */
#include "agent_impl.h"
#include "log.h"

static int reload_signal(const struct agent *a)
{
    return a->o->ct != NULL ? a->o->ct->reload_signal : SIGHUP;
}

static bool is_kill_signal(const struct agent *a, int number)
{
    return a->o->ct != NULL && number == a->o->ct->kill_signal;
}

static void reload(struct agent *a)
{
    _cleanup_err_ struct err e = {0};

    if (a->state != AGENT_RUNNING || !agent_reload(a, reconciler_retry)) {
        return;
    }
    if (a->program != NULL) {
        program_configure(a->program, a->o->program);
    }
    if (a->consul != NULL && consul_configure(a->consul, a->o->consul, &e) < 0) {
        log_error("the previous settings for Consul stay in use: %s", e.text);
    }
    log_info("configuration read again wrong=%zu", a->n_faults);
}

static void stop(struct agent *a, int number)
{
    if (is_kill_signal(a, number)) {
        a->exit_code = AGENT_CT_KILLED;
    } else if (a->o->ct != NULL && a->o->once && a->state == AGENT_RUNNING) {
        a->exit_code = AGENT_CT_FAILED; /* some file is still missing */
    }
    if (a->program != NULL) {
        program_stop(a->program, is_kill_signal(a, number) ? 0 : number);
    }
    if (a->state == AGENT_RUNNING) {
        log_info("stopping on signal %d", number);
        agent_stop(a);
    } else if (a->program == NULL) {
        log_info("still stopping: a running command may take up to %d s", AGENT_STOP_MS / 1000);
    }
}

static void on_signal(uv_signal_t *handle, int number)
{
    struct agent *a = handle->data;

    if (number == reload_signal(a)) {
        reload(a);
    } else if (number == SIGTERM || number == SIGINT || is_kill_signal(a, number)) {
        stop(a, number);
    } else if (a->program != NULL) {
        program_pass_signal(a->program, number);
    }
}

static bool is_handled(const struct agent *a, int number)
{
    switch (number) {
    case SIGTERM:
    case SIGINT:
    case SIGHUP:
        return true;
    case SIGQUIT:
    case SIGUSR1:
    case SIGUSR2:
    case SIGWINCH:
    case SIGALRM:
    case SIGCONT:
    case SIGPWR:
        return a->o->program != NULL || a->o->ct != NULL;
    default:
        return number == reload_signal(a) || is_kill_signal(a, number);
    }
}

void agent_signals_start(struct agent *a)
{
    for (int number = 1; number <= (int)ARRAY_SIZE(a->signals); number++) {
        uv_signal_t *handle = &a->signals[number - 1];

        (void)uv_signal_init(&a->loop, handle);
        handle->data = a;
        if (is_handled(a, number)) {
            (void)uv_signal_start(handle, on_signal, number);
        }
    }
}
