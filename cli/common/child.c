/* posix_spawn reports a missing program, and gives the child the usual handling of signals. */
#include "child.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

/* Tells a failure of exec through the pipe. The child ends with its parent: a restore must not go
 * on writing after a kill. */
_noreturn_ static void become(const char *const *argv, int in, int out, int errors)
{
    sigset_t none;
    int error;

    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    (void)sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
    (void)signal(SIGPIPE, SIG_DFL);
    (void)dup2(in, STDIN_FILENO);
    (void)dup2(out, STDOUT_FILENO);
    (void)execvp(argv[0], (char *const *)argv);
    error = errno;
    (void)!write(errors, &error, sizeof(error));
    _exit(EXIT_FAILURE);
}

static int fail_to_start(const char *program, int error, struct err *reterr)
{
    const char *advice = "";

    if (error == ENOENT) {
        advice = strchr(program, ' ') != NULL ? "; name a program without arguments"
                                              : "; is it installed on this host?";
    }
    return err_set(reterr, -ECHILD, "cannot run %s: %s%s", program, strerror(error), advice);
}

pid_t child_start(const char *const *argv, int in, int out, struct err *reterr)
{
    int errors[2], error = 0;
    pid_t pid;

    if (pipe2(errors, O_CLOEXEC) < 0) {
        return fail_to_start(argv[0], errno, reterr);
    }
    pid = fork();
    if (pid == 0) {
        become(argv, in, out, errors[1]);
    }
    error = pid < 0 ? errno : 0;
    (void)close(errors[1]);
    if (pid > 0 && TEMP_FAILURE_RETRY(read(errors[0], &error, sizeof(error))) > 0) {
        (void)waitpid(pid, NULL, 0);
    }
    (void)close(errors[0]);
    return error == 0 ? pid : fail_to_start(argv[0], error, reterr);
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
