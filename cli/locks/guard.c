/* The guard is a subreaper: orphans of the command become its children, also after setsid(). So
 * /proc shows all descendants, and none is left when waitpid() finds no child. The guard prints
 * nothing, since a full pipe would block it. */
#include "guard.h"

#include <dirent.h>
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
#include "file.h"
#include "run_as.h"

enum {
    STAT_BYTES_MAX = 4096,
    COMMAND_LINE_MAX = 6 * 1024 * 1024, /* the kernel's limit */
    DEPTH_MAX = 64,     /* deeper descendants move up when their ancestors are killed */
    KILL_AGAIN_MS = 20, /* a process may fork while /proc is read */
    STOPPED = -1,       /* the guard's answer in place of an exit code */
};

/* From decree to the guard. */
struct order {
    uint64_t deadline_ms;
    int64_t signal; /* for the command, or 0 */
};

struct guard {
    int socket_fd, timer_fd, signal_fd;
    int failure_fd; /* an eventfd, raised if the command cannot start */
    uint64_t deadline_ms, grace_ms;
    const char *user; /* or NULL */
    pid_t command;
    int exit_code; /* STOPPED until the command has ended */
};

/* ---- descendants ---- */

static pid_t parent_of(pid_t pid)
{
    _cleanup_free_ char *path = xasprintf("/proc/%d/stat", pid);
    _cleanup_strbuf_ struct strbuf text = {0};
    const char *name_end; /* in "PID (NAME) S PARENT" */

    (void)file_read(path, STAT_BYTES_MAX, &text, NULL);
    name_end = strrchr(strbuf_cstr(&text), ')');
    return name_end != NULL ? (pid_t)strtol(name_end + strlen(") S"), NULL, 10) : 0;
}

static bool is_descendant(pid_t pid)
{
    for (int depth = 0; depth < DEPTH_MAX && pid > 1; depth++) {
        pid = parent_of(pid);
        if (pid == getpid()) {
            return true;
        }
    }
    return false;
}

/* Lists them first: a process that a handler of the signal starts must not get the signal too. */
static void signal_descendants(int number)
{
    _cleanup_free_ pid_t *pids = NULL;
    DIR *proc = opendir("/proc");
    const struct dirent *entry;
    size_t n = 0;

    if (proc == NULL) {
        return;
    }
    while ((entry = readdir(proc)) != NULL) {
        pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);

        if (is_descendant(pid)) {
            LIST_ADD(pids, n) = pid;
        }
    }
    (void)closedir(proc);
    for (size_t i = 0; i < n; i++) {
        (void)kill(pids[i], number);
    }
}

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
        signal_descendants(SIGKILL);
        (void)poll(NULL, 0, KILL_AGAIN_MS);
    }
}

/* ---- in the guard ---- */

static _noreturn_ void become_command(char *const *argv, pid_t guard, const struct guard *g)
{
    /* The user comes first: a change of ids clears PR_SET_PDEATHSIG. */
    bool has_user = g->user == NULL || run_as_become(g->user);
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

/* Returns when the command has ended, or has to end. */
static void follow_orders(struct guard *g)
{
    while (reap(g) && g->exit_code == STOPPED && clock_boot_ms() < g->deadline_ms) {
        struct order order;
        ssize_t n = recv(g->socket_fd, &order, sizeof(order), MSG_DONTWAIT);

        if (n == sizeof(order)) {
            g->deadline_ms = order.deadline_ms;
            (void)kill(g->command, (int)order.signal);
        } else if (n < 0 && errno == EAGAIN) {
            await_event(g, g->deadline_ms, g->socket_fd);
        } else {
            return;
        }
    }
}

/* A session that is gone has the deadline 0, and so no grace: the next holder runs already. */
static void stop_descendants(struct guard *g)
{
    uint64_t kill_ms = MIN(clock_boot_ms(), g->deadline_ms) + g->grace_ms;

    if (reap(g) && clock_boot_ms() < kill_ms) {
        signal_descendants(SIGTERM);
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
    int answer = STOPPED;
    char **words = NULL;
    size_t n = 0;

    (void)sigfillset(&all);
    (void)sigprocmask(SIG_SETMASK, &all, NULL);
    for (; *argv != NULL; argv++) { /* the new name overwrites these words */
        LIST_ADD(words, n) = xstrdup(*argv);
    }
    LIST_ADD(words, n) = NULL;
    g->user = g->user != NULL ? xstrdup(g->user) : NULL;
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
        follow_orders(g);
        answer = g->exit_code;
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
    result->was_asked_to_end |= number != SIGUSR1 && number != SIGUSR2;
    /* The terminal has sent Ctrl-C to the command too. */
    return info.ssi_code == SI_KERNEL && number != SIGHUP ? 0 : number;
}

/* If the guard has left orders unread, an error comes before its answer. */
static bool read_answer(int fd, int *ret)
{
    ssize_t n;

    do {
        n = recv(fd, ret, sizeof(*ret), MSG_DONTWAIT);
    } while (n < 0 && errno == ECONNRESET);
    return n == sizeof(*ret);
}

int guard_run(struct rpc *rpc, const struct session *session, char *const *argv,
    const char *user, struct guard_result *ret, struct err *reterr)
{
    _cleanup_close_ int signal_fd = guard_catch_signals(), fd = -1;
    _cleanup_close_ int timer_fd = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC);
    _cleanup_close_ int failure_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    struct guard g = {.timer_fd = timer_fd,
        .user = user,
        .failure_fd = failure_fd,
        .signal_fd = signal_fd,
        .deadline_ms = session_deadline_ms(session),
        .grace_ms = session_grace_ms(session),
        .exit_code = STOPPED};
    int ends[2];
    pid_t guard;

    *ret = (struct guard_result){0};
    if (parent_of(getpid()) != getppid()) {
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
        struct order order;

        rpc_turn(rpc, signal_fd);
        order = (struct order){session_deadline_ms(session), take_signal(signal_fd, ret)};
        if (order.deadline_ms != g.deadline_ms || order.signal != 0) {
            g.deadline_ms = order.deadline_ms;
            (void)send(fd, &order, sizeof(order), MSG_NOSIGNAL | MSG_DONTWAIT);
        }
    } while (waitpid(guard, NULL, WNOHANG) == 0);
    if (!read_answer(fd, &ret->exit_code)) {
        kill_descendants(&g);
        return err_set(reterr, SESSION_LOST, "stopped %s: its guard process has died", argv[0]);
    }
    ret->cannot_start = eventfd_read(failure_fd, &(eventfd_t){0}) == 0;
    if (ret->exit_code == STOPPED) {
        return err_set(reterr, SESSION_LOST, "stopped %s, since the lock is lost: %s", argv[0],
            session_trouble(session));
    }
    return 0;
}
