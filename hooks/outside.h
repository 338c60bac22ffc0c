/* Runs a command outside the sandbox of the agent's unit, in a transient unit of systemd:
 *
 *     agent ──hook_start──> proxy <──socket──> runner ──hook_start──> command
 *          decreed-agent.service              decree-command-ID.service
 *
 * To the agent the proxy is the command. The command gets the environment, directory and input of
 * the proxy, and the proxy has its output and its end. SIGTERM to the proxy ends the command.
 * SIGKILL alone does not: so a restart goes on when systemd stops the agent.
 *
 * Words and environment travel over the socket, since all users can read the settings of a unit. */
#ifndef DECREE_HOOKS_OUTSIDE_H
#define DECREE_HOOKS_OUTSIDE_H

#include "hook.h"

#define OUTSIDE_PROXY_WORD "outside-exec"
#define OUTSIDE_RUNNER_WORD "outside-run"

/* For the proxy's hook: the runner needs its own grace first. */
enum { OUTSIDE_GRACE_MS = HOOK_GRACE_MS + 1000 };

/* PROGRAM OUTSIDE_PROXY_WORD TIMEOUT-MS COMMAND…: PROGRAM is an absolute path, and also becomes the
 * runner. The time limit (0: none) is for a command that has lost its agent. */
_noreturn_ void outside_proxy_main(char **argv);
/* PROGRAM OUTSIDE_RUNNER_WORD TIMEOUT-MS */
_noreturn_ void outside_runner_main(char **argv);

#endif
