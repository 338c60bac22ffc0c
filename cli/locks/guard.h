/* Runs a command for no longer than a session is certain to last.
 *
 *     decree ── lock-guard ── the command ── its descendants
 *
 * decree sends each new deadline to the guard. The guard stops all its descendants when the
 * deadline passes, when decree ends, or when the command ends. So decree may hang or be killed. If
 * the guard is killed, decree kills the descendants.
 *
 * The command stays in the process group of decree, with its terminal and its open files. */
#ifndef DECREE_CLI_GUARD_H
#define DECREE_CLI_GUARD_H

#include "session.h"

struct guard_result {
    int exit_code;         /* as a shell reports it */
    bool cannot_start;     /* the exit code is not the command's own */
    bool was_asked_to_end; /* decree got SIGHUP, SIGINT, SIGQUIT or SIGTERM meanwhile */
};

/* Returns when the command and all its descendants have ended: 0; or SESSION_LOST if the command
 * was stopped; or -errno. Passes signals on to the command, and leaves them blocked. user: of the
 * command, or NULL. */
int guard_run(struct rpc *rpc, const struct session *session, char *const *argv,
    const char *user, struct guard_result *ret, struct err *reterr);
/* Blocks SIGCHLD and the signals for a command. Returns a signalfd for them, or -1. */
int guard_catch_signals(void);

#endif
