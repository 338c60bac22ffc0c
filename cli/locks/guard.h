/* Runs a command for no longer than a session is certain to last.
 *
 *     decree ── lock-guard ── the command ── its descendants
 *
 * decree sends each new deadline to the guard. The guard stops all its descendants when the
 * deadline passes, when decree ends, or when the command and the time for its background processes
 * have ended. So decree may hang or be killed. If the guard is killed,
 * decree kills the descendants.
 *
 * The command stays in the process group of decree, with its terminal and its open files. */
#ifndef DECREE_CLI_GUARD_H
#define DECREE_CLI_GUARD_H

#include "run_as.h"
#include "session.h"

/* All members are optional, but background_ms needs on_background. Times are by clock_boot_ms. */
struct guard_terms {
    const struct run_as *as;
    uint64_t timeout_ms;        /* for the command and its background processes together */
    uint64_t background_ms;     /* for how long these may outlive the command */
    uint64_t background_end_ms; /* with background_ms: but not beyond this time */
    bool is_repeated;           /* after a failure, which then ends the background processes */
    /* Each is called at most once, and may use the store. */
    void (*on_signal)(void *data);                    /* was_asked_to_end is set */
    void (*on_background)(void *data, int exit_code); /* only background processes are left */
    void *data;
};

struct guard_result {
    int exit_code;         /* as a shell reports it */
    bool cannot_start;     /* the exit code is not the command's own */
    bool was_asked_to_end; /* decree got SIGHUP, SIGINT, SIGQUIT or SIGTERM meanwhile */
    bool has_timed_out;
    char stopped[128]; /* with background_ms: the background processes that had to be stopped */
};

/* Returns when the command and all its descendants have ended: 0; or SESSION_LOST if the command
 * was stopped; or -errno. Passes signals on to the command, and leaves them blocked. Without a session, the
 * command has no deadline. */
int guard_run(struct rpc *rpc, const struct session *session, char *const *argv,
    const struct guard_terms *terms, struct guard_result *ret, struct err *reterr);
/* Blocks SIGCHLD and the signals for a command. Returns a signalfd for them, or -1. */
int guard_catch_signals(void);

#endif
