/* The command blocks SIGINT, SIGTERM and SIGHUP. The gate must not inherit this mask. */
#include "gate.h"

#include <inttypes.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include "alloc.h"

enum { SIGNAL_BASE = 128 };

pid_t gate_start(const char *command, const char *hosts, int64_t version, struct err *reterr)
{
    _cleanup_free_ char *number = xasprintf("%" PRId64, version);
    const char *const argv[] = {"sh", "-c", command, NULL};
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t none, all;
    pid_t pid;
    int rc;

    (void)setenv("DECREE_CANARY", hosts, 1);
    (void)setenv("DECREE_VERSION", number, 1);
    (void)sigemptyset(&none);
    (void)sigemptyset(&all);
    (void)sigaddset(&all, SIGPIPE);
    (void)posix_spawnattr_init(&attributes);
    (void)posix_spawnattr_setsigmask(&attributes, &none);
    (void)posix_spawnattr_setsigdefault(&attributes, &all);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    (void)posix_spawn_file_actions_init(&files);
    (void)posix_spawn_file_actions_adddup2(&files, STDERR_FILENO, STDOUT_FILENO);
    rc = posix_spawn(&pid, "/bin/sh", &files, &attributes, (char *const *)argv, environ);
    (void)posix_spawn_file_actions_destroy(&files);
    (void)posix_spawnattr_destroy(&attributes);
    return rc == 0 ? pid : err_because(reterr, -rc, "cannot run the gate");
}

int gate_look(pid_t gate)
{
    int status = 0;
    pid_t ended = waitpid(gate, &status, WNOHANG);

    if (ended <= 0) {
        return ended == 0 ? -1 : 1;
    }
    return WIFEXITED(status) ? WEXITSTATUS(status) : SIGNAL_BASE + WTERMSIG(status);
}

void gate_end(pid_t gate)
{
    (void)kill(gate, SIGTERM);
}
