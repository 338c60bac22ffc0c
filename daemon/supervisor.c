/* The parent blocks its signals and waits for them in one place. An alarm wakes it for a child that
 * has to start again. */
#include "supervisor.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "log.h"

enum { RESTART_S = 1 }; /* a crash loop must not use up the host's processors */

struct supervisor {
    const struct child_spec *specs;
    pid_t pids[CHILD_COUNT]; /* 0: not running */
    sigset_t old_mask;
    bool stopping;
    int exit_code;
};

static pid_t start_child(const struct supervisor *s, const struct child_spec *spec)
{
    pid_t parent = getpid(), pid = fork();

    if (pid < 0) {
        log_error("cannot start the %s: %s", spec->name, strerror(errno));
        (void)alarm(RESTART_S);
        return 0;
    }
    if (pid == 0) {
        /* A terminal sends Ctrl-C to its whole process group. Only the supervisor may get it, which
         * stops the children in order. A child outside of that group must be allowed to write its
         * log to the terminal. */
        (void)setpgid(0, 0);
        (void)signal(SIGTTOU, SIG_IGN);
        (void)sigprocmask(SIG_SETMASK, &s->old_mask, NULL);
        /* When the parent is killed with -9, the kernel kills this child too. The parent may have
         * died before this line. */
        if (prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == parent) {
            spec->run(spec->data);
        }
        _exit(1);
    }
    return pid;
}

static void start_missing(struct supervisor *s)
{
    for (int i = 0; i < CHILD_COUNT && !s->stopping; i++) {
        const struct child_spec *spec = &s->specs[i];

        if (s->pids[i] == 0 && (spec->is_wanted == NULL || spec->is_wanted(spec->data))) {
            s->pids[i] = start_child(s, spec);
        }
    }
}

static void signal_child(const struct supervisor *s, int child, int number)
{
    if (s->pids[child] != 0) {
        (void)kill(s->pids[child], number);
    }
}

/* The agent goes first: it may still write its status into the store. */
static void stop_next(struct supervisor *s)
{
    s->stopping = true;
    signal_child(s, s->pids[CHILD_AGENT] != 0 ? CHILD_AGENT : CHILD_STORE, SIGTERM);
}

static void child_ended(struct supervisor *s, int child, int status)
{
    s->pids[child] = 0;
    if (s->stopping) {
        stop_next(s);
    } else if (child == CHILD_STORE && WIFEXITED(status)) {
        s->exit_code = WEXITSTATUS(status);
        log_info("the store has ended code=%d", s->exit_code);
        stop_next(s);
    } else if (WIFEXITED(status)) {
        log_error("the agent has ended with code %d; starting it again", WEXITSTATUS(status));
        (void)alarm(RESTART_S);
    } else {
        log_error("the %s was killed by signal %d (%s); starting it again", s->specs[child].name,
            WTERMSIG(status), strsignal(WTERMSIG(status)));
        (void)alarm(RESTART_S);
    }
}

/* As the first process of a container, it also inherits the processes that reloads have left. */
static void reap(struct supervisor *s)
{
    int status;
    pid_t pid;

    while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
        for (int i = 0; i < CHILD_COUNT; i++) {
            if (s->pids[i] == pid) {
                child_ended(s, i, status);
            }
        }
    }
}

int supervise(const struct child_spec specs[CHILD_COUNT])
{
    static const int numbers[] = {SIGCHLD, SIGTERM, SIGINT, SIGHUP, SIGALRM};
    struct supervisor s = {.specs = specs};
    sigset_t signals;

    (void)sigemptyset(&signals);
    for (size_t i = 0; i < ARRAY_SIZE(numbers); i++) {
        (void)sigaddset(&signals, numbers[i]);
    }
    (void)sigprocmask(SIG_BLOCK, &signals, &s.old_mask);
    start_missing(&s);
    while (!s.stopping || s.pids[CHILD_STORE] != 0 || s.pids[CHILD_AGENT] != 0) {
        int number = sigwaitinfo(&signals, NULL);

        if (number == SIGCHLD) {
            reap(&s);
        } else if (number == SIGTERM || number == SIGINT) {
            stop_next(&s);
        } else if (number == SIGHUP) {
            signal_child(&s, CHILD_STORE, SIGHUP);
            signal_child(&s, CHILD_AGENT, SIGHUP);
            start_missing(&s);
        } else if (number == SIGALRM) {
            start_missing(&s);
        }
    }
    return s.exit_code;
}
