/* The guard is a subreaper: orphans of the command become its children, also after setsid(). So
 * /proc shows all descendants, and none is left when waitpid() finds no child. The guard prints
 * nothing, since a full pipe would block it. */
#include "guard.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <sys/wait.h>

#include "clock.h"
#include "descendants.h"
#include "file.h"
#include "run_as.h"

enum {
    COMMAND_LINE_MAX = 6 * 1024 * 1024, /* the kernel's limit */
    LIMIT_GRACE_MS = 10 * 1000,         /* from SIGTERM to SIGKILL, after a limit of the terms */
    EXIT_TIMED_OUT = 124,               /* as from timeout(1) */
    KILL_AGAIN_MS = 20, /* a process may fork while /proc is read */
    STOPPED = -1,       /* the guard's answer in place of an exit code */
};

/* From decree to the guard. */
struct order {
    uint64_t deadline_ms;
    int64_t signal; /* for the command, or 0 */
};

/* From the guard to decree. */
struct answer {
    bool is_final; /* else background processes are left */
    struct guard_result result;
};

struct guard {
    int socket_fd, timer_fd, signal_fd;
    int failure_fd; /* an eventfd, raised if the command cannot start */
    uint64_t deadline_ms, grace_ms;
    struct guard_terms terms;
    bool is_asked_to_end;
    pid_t command;
    int exit_code; /* STOPPED until the command has ended */
};

/* ---- descendants ---- */

/* Returns whether children are left. */
static bool reap(struct guard *g)
{
    pid_t pid;
    int status;

    while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
        if (pid == g->command) {
            g->exit_code =
                WIFEXITED(status) ? WEXITSTATUS(status) : EXIT_SIGNAL_BASE + WTERMSIG(status);
        }
    }
    return pid == 0;
}

static void kill_descendants(struct guard *g)
{
    while (reap(g)) {
        descendants_signal(SIGKILL);
        (void)poll(NULL, 0, KILL_AGAIN_MS);
    }
}

/* ---- in the guard ---- */

static _noreturn_ void become_command(char *const *argv, pid_t guard, const struct guard *g)
{
    /* The user comes first: a change of ids clears PR_SET_PDEATHSIG. */
    bool has_user = g->terms.as == NULL || run_as_become(g->terms.as);
    int code = EXIT_CANNOT_RUN;

    if (has_user && prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == guard) {
        code = cmd_try_exec(argv);
    }
    (void)eventfd_write(g->failure_fd, 1);
    _exit(code);
}

/* Waits for a signal, the time, or fd. Unlike the limit of poll(), the timer counts a suspend. */
static void await_event(const struct guard *g, uint64_t until_ms, int fd)
{
    struct itimerspec at = {.it_value = {.tv_sec = (time_t)(until_ms / 1000),
                                .tv_nsec = (long)(until_ms % 1000) * 1000000}};
    struct pollfd fds[] = {{.fd = g->signal_fd, .events = POLLIN},
        {.fd = g->timer_fd, .events = POLLIN}, {.fd = fd, .events = POLLIN}};
    struct signalfd_siginfo info;

    (void)timerfd_settime(g->timer_fd, TFD_TIMER_ABSTIME, &at, NULL);
    (void)poll(fds, ARRAY_SIZE(fds), -1);
    while (read(g->signal_fd, &info, sizeof(info)) > 0) {}
}

static bool asks_to_end(int64_t signal_number)
{
    return signal_number != 0 && signal_number != SIGUSR1 && signal_number != SIGUSR2;
}

/* Takes an order, or waits for news. Returns false at the limit, or if all work has to end. */
static bool follow_order(struct guard *g, uint64_t limit_ms)
{
    const uint64_t until_ms = MIN(limit_ms, g->deadline_ms);
    struct order order;
    ssize_t n;

    if (clock_boot_ms() >= until_ms) {
        return false;
    }
    n = recv(g->socket_fd, &order, sizeof(order), MSG_DONTWAIT);
    if (n < 0 && errno == EAGAIN) {
        await_event(g, until_ms, g->socket_fd);
        return true;
    }
    if (n != sizeof(order)) {
        return false;
    }
    g->deadline_ms = order.deadline_ms;
    g->is_asked_to_end |= asks_to_end(order.signal);
    if (g->exit_code == STOPPED) {
        (void)kill(g->command, (int)order.signal);
    }
    return true;
}

/* The lock lasts, so the grace does not depend on the lease. */
static void stop_at_limit(struct guard *g)
{
    const uint64_t kill_ms = clock_boot_ms() + LIMIT_GRACE_MS;

    descendants_signal(SIGTERM);
    while (reap(g) && follow_order(g, kill_ms)) {}
    kill_descendants(g);
}

static void await_background(struct guard *g, uint64_t limit_ms)
{
    const struct answer answer = {.result.exit_code = g->exit_code};

    if (g->is_asked_to_end || (g->exit_code != 0 && g->terms.is_repeated)) {
        return;
    }
    limit_ms = MIN(limit_ms, g->terms.background_end_ms);
    limit_ms = MIN(limit_ms, clock_boot_ms() + g->terms.background_ms);
    (void)send(g->socket_fd, &answer, sizeof(answer), MSG_NOSIGNAL);
    (void)kill(getppid(), SIGCHLD); /* decree waits only for signals and for the store */
    while (reap(g) && !g->is_asked_to_end && follow_order(g, limit_ms)) {}
}

/* Returns when the command has ended, or has to end. */
static void follow_command(struct guard *g, struct guard_result *ret)
{
    const uint64_t limit_ms =
        g->terms.timeout_ms != 0 ? clock_boot_ms() + g->terms.timeout_ms : UINT64_MAX;

    while (reap(g) && g->exit_code == STOPPED && follow_order(g, limit_ms)) {}
    ret->exit_code = g->exit_code;
    if (g->exit_code == STOPPED && clock_boot_ms() >= limit_ms) {
        stop_at_limit(g);
        ret->has_timed_out = true;
        ret->exit_code = g->exit_code == EXIT_SIGNAL_BASE + SIGKILL ? g->exit_code : EXIT_TIMED_OUT;
    } else if (g->exit_code != STOPPED && g->terms.background_ms != 0 && reap(g)) {
        await_background(g, limit_ms);
        descendants_name(ret->stopped, sizeof(ret->stopped));
        if (clock_boot_ms() < g->deadline_ms) {
            stop_at_limit(g);
        }
    }
}

/* A session that is gone has the deadline 0, and so no grace: the next holder runs already. */
static void stop_descendants(struct guard *g)
{
    uint64_t kill_ms = MIN(clock_boot_ms(), g->deadline_ms) + g->grace_ms;

    if (reap(g) && clock_boot_ms() < kill_ms) {
        descendants_signal(SIGTERM);
    }
    while (reap(g) && clock_boot_ms() < kill_ms) {
        await_event(g, kill_ms, -1);
    }
    kill_descendants(g);
}

/* `killall decree` looks at the name of a process, and `pkill -f` at its command line. Both must
 * miss the guard. The kernel reads the command line from the memory of main's argv. */
static void rename_process(const char *name)
{
    _cleanup_strbuf_ struct strbuf line = {0};

    (void)prctl(PR_SET_NAME, name);
    if (file_read("/proc/self/cmdline", COMMAND_LINE_MAX, &line, NULL) == 0) {
        memset(program_invocation_name, 0, line.len);
        (void)snprintf(program_invocation_name, line.len, "%s", name);
    }
}

static _noreturn_ void become_guard(struct guard *g, char *const *argv)
{
    pid_t self = getpid();
    sigset_t all;
    struct answer answer = {.is_final = true, .result.exit_code = STOPPED};
    char **words = NULL;
    size_t n = 0;

    (void)sigfillset(&all);
    (void)sigprocmask(SIG_SETMASK, &all, NULL);
    for (; *argv != NULL; argv++) { /* the new name overwrites these words */
        LIST_ADD(words, n) = xstrdup(*argv);
    }
    LIST_ADD(words, n) = NULL;
    rename_process("lock-guard");
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1);
    if (clock_boot_ms() < g->deadline_ms) {
        g->command = fork();
        if (g->command < 0) {
            _exit(EXIT_INTERNAL);
        }
        if (g->command == 0) {
            become_command(words, self, g);
        }
        (void)setsid(); /* a signal to the process group must miss the guard too */
        follow_command(g, &answer.result);
        stop_descendants(g);
    }
    (void)send(g->socket_fd, &answer, sizeof(answer), MSG_NOSIGNAL);
    _exit(0);
}

/* ---- in decree ---- */

/* Each process reads its own signals from the result, so the guard uses it too. */
int guard_catch_signals(void)
{
    static const int numbers[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, SIGCHLD};
    sigset_t set;

    (void)signal(SIGCHLD, SIG_DFL); /* if it is ignored, the kernel drops exit codes */
    (void)sigemptyset(&set);
    for (size_t i = 0; i < ARRAY_SIZE(numbers); i++) {
        (void)sigaddset(&set, numbers[i]);
    }
    (void)sigprocmask(SIG_BLOCK, &set, NULL);
    return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

/* Returns a signal for the command, or 0. */
static int take_signal(int signal_fd, struct guard_result *result)
{
    struct signalfd_siginfo info;
    int number;

    if (read(signal_fd, &info, sizeof(info)) <= 0 || info.ssi_signo == SIGCHLD) {
        return 0;
    }
    number = (int)info.ssi_signo;
    result->was_asked_to_end |= asks_to_end(number);
    /* The terminal has sent Ctrl-C to the command too. */
    return info.ssi_code == SI_KERNEL && number != SIGHUP ? 0 : number;
}

/* If the guard has left orders unread, an error comes before its answer. */
static bool read_answer(int fd, struct answer *ret)
{
    ssize_t n;

    do {
        n = recv(fd, ret, sizeof(*ret), MSG_DONTWAIT);
    } while (n < 0 && errno == ECONNRESET);
    return n == sizeof(*ret);
}

static uint64_t deadline_of(const struct session *session)
{
    return session != NULL ? session_deadline_ms(session) : UINT64_MAX;
}

/* Sends the next signal or a new deadline to the guard. */
static void send_order(
    struct guard *g, int fd, const struct session *session, struct guard_result *result)
{
    const struct order order = {deadline_of(session), take_signal(g->signal_fd, result)};

    if (order.deadline_ms != g->deadline_ms || order.signal != 0) {
        g->deadline_ms = order.deadline_ms;
        (void)send(fd, &order, sizeof(order), MSG_NOSIGNAL | MSG_DONTWAIT);
    }
    if (result->was_asked_to_end && g->terms.on_signal != NULL) {
        g->terms.on_signal(g->terms.data);
        g->terms.on_signal = NULL;
    }
}

int guard_run(struct rpc *rpc, const struct session *session, char *const *argv,
    const struct guard_terms *terms, struct guard_result *ret, struct err *reterr)
{
    _cleanup_close_ int signal_fd = guard_catch_signals(), fd = -1;
    _cleanup_close_ int timer_fd = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC);
    _cleanup_close_ int failure_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    struct guard g = {.timer_fd = timer_fd,
        .terms = *terms,
        .failure_fd = failure_fd,
        .signal_fd = signal_fd,
        .deadline_ms = deadline_of(session),
        .grace_ms = session != NULL ? session_grace_ms(session) : LIMIT_GRACE_MS,
        .exit_code = STOPPED};
    struct answer answer = {0};
    int ends[2];
    pid_t guard;

    *ret = (struct guard_result){0};
    if (!descendants_are_visible()) {
        return err_set(reterr, -ENOENT, "cannot guard %s: mount /proc", argv[0]);
    }
    if (signal_fd < 0 || timer_fd < 0 || failure_fd < 0 || prctl(PR_SET_CHILD_SUBREAPER, 1) < 0 ||
        socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) < 0) {
        return err_because(reterr, -errno, "cannot guard %s", argv[0]);
    }
    fd = ends[0];
    g.socket_fd = ends[1];
    guard = fork();
    if (guard == 0) {
        (void)close(fd);
        become_guard(&g, argv);
    }
    (void)close(g.socket_fd);
    if (guard < 0) {
        return err_because(reterr, -errno, "cannot start %s", argv[0]);
    }
    do {
        rpc_turn(rpc, signal_fd);
        send_order(&g, fd, session, ret);
        if (read_answer(fd, &answer) && !answer.is_final) {
            send_order(&g, fd, session, ret); /* a signal to the unit may have ended the command */
            if (!ret->was_asked_to_end) {
                terms->on_background(terms->data, answer.result.exit_code);
            }
        }
    } while (waitpid(guard, NULL, WNOHANG) == 0);
    send_order(&g, fd, session, ret);
    while (read_answer(fd, &answer)) {}
    if (!answer.is_final) {
        kill_descendants(&g);
        return err_set(reterr, SESSION_LOST, "stopped %s: its guard process has died", argv[0]);
    }
    answer.result.was_asked_to_end = ret->was_asked_to_end;
    *ret = answer.result;
    ret->cannot_start = eventfd_read(failure_fd, &(eventfd_t){0}) == 0;
    if (ret->exit_code == STOPPED) {
        return err_set(reterr, SESSION_LOST, "stopped %s, since the lock is lost: %s", argv[0],
            session != NULL ? session_trouble(session) : "its guard gets no orders");
    }
    return 0;
}
