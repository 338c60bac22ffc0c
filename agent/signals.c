/* SIGHUP reads the configuration again; SIGTERM and SIGINT end the agent. consul-template names its
 * own signals. */
#include "signals.h"

#include "macros.h"

static enum signal_meaning meaning_of(const struct agent_options *o, int number)
{
    if (number == (o->ct != NULL ? o->ct->reload_signal : SIGHUP)) {
        return SIGNAL_RELOAD;
    }
    if (o->ct != NULL && number == o->ct->kill_signal) {
        return SIGNAL_KILL;
    }
    return number == SIGTERM || number == SIGINT ? SIGNAL_STOP : SIGNAL_PASS;
}

static bool is_handled(const struct agent_options *o, int number)
{
    switch (number) {
    case SIGHUP:
    case SIGQUIT:
    case SIGUSR1:
    case SIGUSR2:
    case SIGWINCH:
    case SIGALRM:
    case SIGCONT:
    case SIGPWR:
        return o->program != NULL || o->ct != NULL || meaning_of(o, number) != SIGNAL_PASS;
    default:
        return meaning_of(o, number) != SIGNAL_PASS;
    }
}

static void on_signal(uv_signal_t *handle, int number)
{
    struct signals *s = handle->data;

    s->on_signal(s, meaning_of(s->o, number), number);
}

void signals_start(struct signals *s, uv_loop_t *loop)
{
    for (int number = 1; number <= (int)ARRAY_SIZE(s->handles); number++) {
        uv_signal_t *handle = &s->handles[number - 1];

        (void)uv_signal_init(loop, handle);
        handle->data = s;
        if (is_handled(s->o, number)) {
            (void)uv_signal_start(handle, on_signal, number);
        }
    }
}

void signals_close(struct signals *s)
{
    for (size_t i = 0; i < ARRAY_SIZE(s->handles); i++) {
        uv_close((uv_handle_t *)&s->handles[i], NULL);
    }
}
