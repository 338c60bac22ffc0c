/* The gate is the user's own test of a version, given with --gate, such as a query of the error
 * rate. It runs after canaries and waves, and any exit code but 0 stops the apply. It runs as a
 * child process, so the command keeps reading the answers of the hosts meanwhile.
 *
 * Example: with --gate ./error-rate, the script exits with 1 after the canary. No wave begins,
 * and the canary rolls back. */
#ifndef DECREE_CLI_GATE_H
#define DECREE_CLI_GATE_H

#include <sys/types.h>

#include "coordinator.h"
#include "err.h"

/* Set `command` and `version`, and leave the other members zero. */
struct gate {
    const char *command;
    int64_t version;

    pid_t pid;       /* its process; 0 if it does not run */
    char *directory; /* the directory with the lists of hosts, or NULL; owned */
};

/* Starts the command under /bin/sh, with the variables of docs/reference/apply.md. It has the
 * terminal, so it can ask a person; its output goes to standard error. Without canaries,
 * DECREE_CANARY stays as it was. Returns 0 or -errno. */
int gate_start(
    struct gate *g, const struct coordinator *c, struct host_list canaries, struct err *reterr);
/* Returns its exit code as a shell reports it, or -1 while it runs. */
int gate_look(struct gate *g);
/* Sends SIGTERM to a running command, and does not wait for it. */
void gate_end(struct gate *g);
void gate_deinit(struct gate *g);

#endif
