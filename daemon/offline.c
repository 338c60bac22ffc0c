/* Exit codes and messages of the offline commands. */
#include "offline.h"

#include <errno.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

static int exit_code(int rc)
{
    switch (rc) {
    case DECREE_ECORRUPT:
        return EXIT_SAID_NO;
    case DECREE_EINVALID_CONFIG:
    case -EINVAL:
    case -EEXIST: /* the directory to be made */
        return EXIT_USAGE;
    default:
        return EXIT_INTERNAL;
    }
}

int offline_fail(const char *command, const struct err *e, int rc)
{
    (void)fprintf(stderr, "decreed %s: %s\n", command, e->text != NULL ? e->text : err_text(rc));
    return exit_code(rc);
}

int offline_run(const char *const *argv, struct err *reterr)
{
    pid_t pid;
    int status, rc = posix_spawnp(&pid, argv[0], NULL, NULL, (char *const *)argv, environ);

    if (rc != 0) {
        return err_because(reterr, -rc, "cannot run %s", argv[0]);
    }
    return waitpid(pid, &status, 0) == pid && WIFEXITED(status)
        ? WEXITSTATUS(status)
        : err_set(reterr, -ECHILD, "%s was killed", argv[0]);
}
