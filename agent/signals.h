/* What signals mean to an agent. */
#ifndef DECREE_AGENT_SIGNALS_H
#define DECREE_AGENT_SIGNALS_H

#include <uv.h>

#include "agent_options.h"

enum signal_meaning {
    SIGNAL_RELOAD,
    SIGNAL_STOP,
    SIGNAL_KILL, /* consul-template's kill_signal */
    SIGNAL_PASS, /* to the program of exec mode, if there is any */
};

struct signals {
    /* Given. */
    const struct agent_options *o;
    void (*on_signal)(struct signals *s, enum signal_meaning meaning, int number);

    uv_signal_t handles[SIGSYS]; /* by their numbers, from 1 */
};

void signals_start(struct signals *s, uv_loop_t *loop);
/* The loop must run once more. */
void signals_close(struct signals *s);

#endif
