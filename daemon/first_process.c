/* Services that a reload has started in the background would stay as zombies when they end. The
 * agent cannot reap them itself: it would take the status of its commands. */
#include "first_process.h"

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

enum { KILLED = 128 }; /* plus the number of the signal, as in a shell */

static _Noreturn void serve(const sigset_t *signals, pid_t child)
{
    for (;;) {
        siginfo_t info;
        int number = sigwaitinfo(signals, &info), status;
        pid_t pid;

        /* The child has got the signals of a terminal already. */
        if (number > 0 && number != SIGCHLD && info.si_code != SI_KERNEL) {
            (void)kill(child, number);
        }
        while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
            if (pid == child) {
                _exit(WIFEXITED(status) ? WEXITSTATUS(status) : KILLED + WTERMSIG(status));
            }
        }
    }
}

void first_process_leave(void)
{
    sigset_t all, before;
    pid_t child;

    if (getpid() != 1) {
        return;
    }
    (void)sigfillset(&all);
    (void)sigprocmask(SIG_BLOCK, &all, &before);
    child = fork();
    if (child > 0) {
        serve(&all, child);
    }
    (void)sigprocmask(
        SIG_SETMASK, &before, NULL); /* also without a child: zombies do little harm */
}
