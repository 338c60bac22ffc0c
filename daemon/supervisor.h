/* Runs the store and the agent as two processes under a parent with no other task. The store faces
 * the network, the agent runs commands, often as root. Neither has the memory or the descriptors of
 * the other. This is for containers and terminals: systemd runs each process in its own unit. */
#ifndef DECREE_DAEMON_SUPERVISOR_H
#define DECREE_DAEMON_SUPERVISOR_H

#include <stdbool.h>

enum { CHILD_STORE, CHILD_AGENT, CHILD_COUNT };

struct child_spec {
    const char *name; /* for messages */
    /* Runs in the new process and never returns. */
    void (*run)(void *data);
    /* Whether to start the child: asked at the start, and at each SIGHUP while it does not run.
     * NULL: always. */
    bool (*is_wanted)(const void *data);
    void *data;
};

/* Starts the children and waits until the store exits or a signal comes:
 *
 *   SIGTERM, SIGINT   stops the agent, then the store
 *   SIGHUP            goes to both children, and starts an agent that is wanted now
 *   a child killed by a signal starts again, after a second
 *   an agent that exits has logged its reason, and starts again likewise: a mistake in the
 *   configuration of services must not take a member from the cluster
 *   a store that exits has logged its reason: the agent is stopped too
 *
 * Children die with the parent. Returns the exit code of the store, 0 after a signal. */
int supervise(const struct child_spec specs[CHILD_COUNT]);

#endif
