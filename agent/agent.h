/* The agent of one host: keeps the files of its services as the store wants them. */
#ifndef DECREE_AGENT_AGENT_H
#define DECREE_AGENT_AGENT_H

#include "agent_options.h"

enum {
    AGENT_GRACE_MS = 3 * 1000, /* before a stop, the test of an apply may go on for so long */
    AGENT_STOP_MS = 6 * 1000,  /* a stop waits so long for a running reload, and then leaves it
                                  alone; containers are killed after 10 s */
    AGENT_READY_MS = 5 * 1000, /* a start under systemd waits so long for the first report */
    AGENT_ONCE_MS = 15 * 1000, /* --once waits so long for the store */
    AGENT_CANNOT_START =
        2,                /* exit code: options, configuration or state directory are not usable */
    AGENT_CT_KILLED = 12, /* the exit codes of consul-template */
    AGENT_CT_FAILED = 14,
    /* No exit code: another host has the name, and no systemd will start the agent again. */
    AGENT_NAME_TAKEN = -1,
};

/* Runs until SIGTERM or SIGINT, or with `once` until each service was brought up to date. SIGHUP
 * reads the configuration again, and tries refused files again. Returns the exit code: 0 after a
 * signal; with `once` 0 only if all files are as they shall be, else 1; AGENT_CANNOT_START after a
 * line on the log. The exit codes of a preview are in preview.h. */
int agent_run(const struct agent_options *o);

#endif
