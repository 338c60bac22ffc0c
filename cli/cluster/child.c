/* posix_spawn reports a missing program, and gives the child the usual handling of signals. */
#include "child.h"

#include <errno.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

pid_t child_start(const char *const *argv, int in, int out, struct err *reterr)
{
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t none, ignored;
    pid_t pid;
    int rc;

    (void)sigemptyset(&none);
    (void)sigemptyset(&ignored);
    (void)sigaddset(&ignored, SIGPIPE);
    (void)posix_spawnattr_init(&attributes);
    (void)posix_spawnattr_setsigmask(&attributes, &none);
    (void)posix_spawnattr_setsigdefault(&attributes, &ignored);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    (void)posix_spawn_file_actions_init(&files);
    (void)posix_spawn_file_actions_adddup2(&files, in, STDIN_FILENO);
    (void)posix_spawn_file_actions_adddup2(&files, out, STDOUT_FILENO);
    rc = posix_spawnp(&pid, argv[0], &files, &attributes, (char *const *)argv, environ);
    (void)posix_spawn_file_actions_destroy(&files);
    (void)posix_spawnattr_destroy(&attributes);
    return rc == 0 ? pid
                   : err_set(reterr, -ECHILD, "cannot run %s: %s%s", argv[0], strerror(rc),
                         rc != ENOENT                       ? ""
                             : strchr(argv[0], ' ') != NULL ? "; name a program without arguments"
                                                            : "; is it installed on this host?");
}

int child_wait(pid_t pid, const char *name, struct err *reterr)
{
    int status = 0;
    pid_t ended;

    while ((ended = waitpid(pid, &status, 0)) < 0 && errno == EINTR) {}
    if (ended != pid || !WIFEXITED(status)) {
        return err_set(reterr, -ECHILD, "%s was killed", name);
    }
    return WEXITSTATUS(status) == 0
        ? 0
        : err_set(reterr, -ECHILD, "%s has ended with %d", name, WEXITSTATUS(status));
}

int child_run(const char *const *argv, struct err *reterr)
{
    pid_t pid = child_start(argv, STDIN_FILENO, STDERR_FILENO, reterr);

    return pid < 0 ? pid : child_wait(pid, argv[0], reterr);
}
