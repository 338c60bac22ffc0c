/* One state machine for the life of a command:
 *
 *   RUNNING ──exit──────────────────────────────────────────┐
 *      │ time limit or cancel: SIGTERM to the group          │
 *   TERMINATING ──exit: SIGKILL to what is left of it────────┤
 *      │ grace over: SIGKILL to the group                    │
 *   KILLING ──exit, or the kernel does not let it die────────┤
 *   FAILED (could not be started) ──next turn of the loop────┤
 *                                                            CLOSING ──handles closed──> cb, free
 *
 * The end is seen through a pidfd and the child is reaped last: until then neither its pid nor the
 * number of its group can belong to anybody else, so that a signal never hits a stranger.
 * Linux before 5.3 and some sandboxes have no pidfd: there a timer looks for the end. */
#include "hook.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include "clock.h"
#include "log.h"

enum hook_state { HOOK_RUNNING, HOOK_TERMINATING, HOOK_KILLING, HOOK_FAILED, HOOK_CLOSING };

static const char *const state_names[] = {"running", "terminating", "killing", "failed", "closing"};
_Static_assert(ARRAY_SIZE(state_names) == HOOK_CLOSING + 1, "every state has a name");

enum {
    READ_CHUNK = 64 * 1024,
    /* After the end, only the contents of the pipe are wanted. A background process may go on
       writing, and must not delay the result. 1 MiB is the largest pipe an unprivileged process can
       make. */
    DRAIN_MAX = 1024 * 1024,
    EXIT_LOOK_MS = 5, /* without a pidfd */
};

struct hook {
    enum hook_state state;
    hook_cb cb;
    void *data;
    uint64_t grace_ms;
    uint64_t started_ms;
    uint64_t timeout_ms;
    pid_t pid;     /* also the number of its session and process group; 0 when not started */
    int pidfd;     /* owned; -1: exit_timer stands in for exit_poll */
    int out_fd;    /* owned: the read end of its stdout and stderr */
    char *program; /* owned */
    struct strbuf output;
    struct hook_result result;
    uv_poll_t exit_poll;
    uv_timer_t exit_timer;
    uv_poll_t out_poll;
    uv_timer_t timer; /* the time limit, then the grace, then the wait for SIGKILL */
    int open_handles;
};

static void set_state(struct hook *h, enum hook_state to)
{
    decree_assert(to > h->state || (h->state == HOOK_RUNNING && to == HOOK_RUNNING));
    log_debug("hook %s program=%s pid=%d", state_names[to], h->program, (int)h->pid);
    h->state = to;
}

static void on_closed(uv_handle_t *handle)
{
    struct hook *h = handle->data;

    if (--h->open_handles > 0) {
        return;
    }
    cleanup_close_(&h->pidfd);
    cleanup_close_(&h->out_fd);
    h->result.took_ms = clock_boot_ms() - h->started_ms;
    h->result.program = h->program;
    h->result.output = strbuf_bytes(&h->output);
    if (h->cb != NULL) {
        h->cb(h->data, &h->result);
    }
    strbuf_deinit(&h->output);
    free(h->program);
    free(h);
}

/* Hands the pipe to a `cat` if a process can still write to it: a closed pipe would end that
 * process with SIGPIPE, perhaps in the middle of a restart. */
static void leave_output(const struct hook *h)
{
    /* A shell gives /dev/null to its background commands as their input, hence descriptor 3. */
    static const char *const argv[] = {
        "/bin/sh", "-c", "exec 3<&0; cat <&3 >/dev/null 2>&1 &", NULL};
    const struct hook_spec spec = {.argv = argv, .in_fd = h->out_fd};
    struct pollfd p = {.fd = h->out_fd};

    if (h->pid != 0 && poll(&p, 1, 0) == 0) { /* 1 is POLLHUP: nobody writes any more */
        (void)fcntl(h->out_fd, F_SETFL, 0);   /* libuv made it non-blocking */
        (void)hook_start(h->timer.loop, &spec, NULL, NULL);
    }
}

static void finish(struct hook *h)
{
    set_state(h, HOOK_CLOSING);
    leave_output(h);
    uv_close((uv_handle_t *)&h->timer, on_closed);
    if (h->pid != 0) {
        uv_close(h->pidfd >= 0 ? (uv_handle_t *)&h->exit_poll : (uv_handle_t *)&h->exit_timer,
            on_closed);
        uv_close((uv_handle_t *)&h->out_poll, on_closed);
    }
}

/* Reads once; false when there is nothing more for now. */
static bool read_output(struct hook *h)
{
    char chunk[READ_CHUNK];
    ssize_t n = read(h->out_fd, chunk, sizeof(chunk)); /* never blocks, so no EINTR */

    if (n <= 0) {
        if (n == 0 || errno != EAGAIN) {
            (void)uv_poll_stop(&h->out_poll);
        }
        return false;
    }
    size_t room = HOOK_OUTPUT_MAX - h->output.len;

    h->result.output_cut = h->result.output_cut || (size_t)n > room;
    strbuf_append(&h->output, chunk, MIN((size_t)n, room));
    return true;
}

static void kill_group(const struct hook *h, int sig)
{
    (void)kill(-h->pid, sig);
}

/* Takes the rest of the output and the exit status. */
static void reap(struct hook *h)
{
    int status = 0;
    pid_t pid;

    for (size_t i = 0; i < DRAIN_MAX / READ_CHUNK && read_output(h); i++) {}
    pid = waitpid(h->pid, &status, WNOHANG);
    if (h->state == HOOK_RUNNING) { /* else end_early has set the outcome */
        decree_assert(pid == h->pid);
        h->result.outcome = WIFSIGNALED(status) ? HOOK_SIGNALED : HOOK_EXITED;
        h->result.code = WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status);
    }
    finish(h);
}

enum hook_event { EVENT_EXITED, EVENT_TIMER, EVENT_CANCEL };

static void on_timer(uv_timer_t *timer);

static void end_early(struct hook *h, enum hook_outcome outcome, int code)
{
    h->result.outcome = outcome;
    h->result.code = code;
    kill_group(h, SIGTERM);
    (void)uv_timer_start(&h->timer, on_timer, h->grace_ms, 0);
    set_state(h, HOOK_TERMINATING);
}

static void step(struct hook *h, enum hook_event event)
{
    switch (h->state) {
    case HOOK_RUNNING:
        if (event == EVENT_EXITED) {
            reap(h);
        } else if (event == EVENT_TIMER) {
            end_early(h, HOOK_TIMED_OUT, (int)MIN(h->timeout_ms, (uint64_t)INT32_MAX));
        } else {
            end_early(h, HOOK_CANCELED, -ECANCELED);
        }
        break;
    case HOOK_TERMINATING:
        if (event == EVENT_EXITED) {
            kill_group(h, SIGKILL);
            reap(h);
        } else if (event == EVENT_TIMER) {
            kill_group(h, SIGKILL);
            (void)uv_timer_start(&h->timer, on_timer, HOOK_KILL_WAIT_MS, 0);
            set_state(h, HOOK_KILLING);
        }
        break;
    case HOOK_KILLING:
        if (event != EVENT_CANCEL) {
            reap(h);
        }
        break;
    case HOOK_FAILED:
        if (event == EVENT_TIMER) {
            finish(h);
        }
        break;
    case HOOK_CLOSING:
        break;
    }
}

static void on_timer(uv_timer_t *timer)
{
    step(timer->data, EVENT_TIMER);
}

/* Under a tracer such as strace, the pidfd is readable before the parent may reap the child. */
static void look_for_exit(struct hook *h)
{
    siginfo_t info = {0};

    if (waitid(P_PID, (id_t)h->pid, &info, WEXITED | WNOHANG | WNOWAIT) == 0 && info.si_pid != 0) {
        step(h, EVENT_EXITED);
    }
}

static void on_exit_readable(uv_poll_t *poll, int status _unused_, int events _unused_)
{
    look_for_exit(poll->data);
}

static void on_exit_timer(uv_timer_t *timer)
{
    look_for_exit(timer->data);
}

static void on_output(uv_poll_t *poll, int status _unused_, int events _unused_)
{
    (void)read_output(poll->data);
}

pid_t hook_pid(const struct hook *h)
{
    return h->pid;
}

void hook_cancel(struct hook *h)
{
    step(h, EVENT_CANCEL);
}

void hook_abandon(struct hook *h)
{
    h->cb = NULL;
    if (h->state != HOOK_CLOSING) {
        finish(h);
    }
}

/* The first match in HOOK_PATH, or name itself when it has a slash. */
static int find_program(const char *name, char **ret)
{
    if (strchr(name, '/') != NULL) {
        *ret = xstrdup(name);
        return 0;
    }
    for (const char *p = HOOK_PATH; *p != '\0'; p += strcspn(p, ":"), p += *p == ':') {
        _cleanup_free_ char *path = xasprintf("%.*s/%s", (int)strcspn(p, ":"), p, name);

        if (access(path, X_OK) == 0) {
            *ret = TAKE_PTR(path);
            return 0;
        }
    }
    *ret = xasprintf("%s (not found in " HOOK_PATH ")", name);
    return -ENOENT;
}

/* Each call fails only for lack of memory. */
static int prepare_child(posix_spawn_file_actions_t *actions, posix_spawnattr_t *attr,
    const struct hook_spec *spec, int out_write)
{
    sigset_t none, all;
    int rc = 0;

    (void)sigemptyset(&none);
    (void)sigfillset(&all);
    rc |= posix_spawnattr_setflags(
        attr, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    rc |= posix_spawnattr_setsigmask(attr, &none);
    rc |= posix_spawnattr_setsigdefault(attr, &all);
    rc |= spec->in_fd != 0
        ? posix_spawn_file_actions_adddup2(actions, spec->in_fd, STDIN_FILENO)
        : posix_spawn_file_actions_addopen(actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    rc |= posix_spawn_file_actions_adddup2(actions, out_write, STDOUT_FILENO);
    rc |= posix_spawn_file_actions_adddup2(actions, out_write, STDERR_FILENO);
    rc |= posix_spawn_file_actions_addclosefrom_np(actions, STDERR_FILENO + 1);
    if (!spec->inherits) {
        rc |= posix_spawn_file_actions_addchdir_np(actions, "/");
    }
    return rc != 0 ? -ENOMEM : 0;
}

static size_t count(const char *const *list)
{
    size_t n = 0;

    while (list != NULL && list[n] != NULL) {
        n++;
    }
    return n;
}

/* These variables are for the main process of a unit alone. */
static bool is_of_unit(const char *variable)
{
    static const char *const names[] = {
        "NOTIFY_SOCKET=", "WATCHDOG_PID=", "WATCHDOG_USEC=", "DECREE_UNIT="};

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        if (strncmp(variable, names[i], strlen(names[i])) == 0) {
            return true;
        }
    }
    return false;
}

static int spawn(struct hook *h, const struct hook_spec *spec, int out_write)
{
    static const char *const clean_env[] = {"PATH=" HOOK_PATH, "LANG=C.UTF-8", "HOME=/", NULL};
    const char *const *base = spec->inherits ? (const char *const *)(uintptr_t)environ : clean_env;
    size_t n_base = count(base), n = count(spec->env);
    _cleanup_free_ const char **env = xcalloc(n_base + n + 1, sizeof(*env));
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attr;
    int rc;

    /* The first value of a name counts. */
    for (size_t i = 0, kept = 0; i < n + n_base; i++) {
        const char *variable = i < n ? spec->env[i] : base[i - n];

        if (!is_of_unit(variable)) {
            env[kept++] = variable;
        }
    }
    (void)posix_spawn_file_actions_init(&actions);
    (void)posix_spawnattr_init(&attr);
    rc = prepare_child(&actions, &attr, spec, out_write);
    if (rc == 0) {
        /* posix_spawn promises not to change the strings; its prototype predates const. */
        rc = -posix_spawn(&h->pid, h->program, &actions, &attr,
            (char *const *)(uintptr_t)spec->argv, (char *const *)(uintptr_t)env);
    }
    (void)posix_spawn_file_actions_destroy(&actions);
    (void)posix_spawnattr_destroy(&attr);
    return rc;
}

static void watch_fd(struct hook *h, uv_poll_t *poll, int fd, uv_poll_cb cb)
{
    int rc = uv_poll_init(h->timer.loop, poll, fd);

    poll->data = h;
    rc = rc == 0 ? uv_poll_start(poll, UV_READABLE, cb) : rc;
    if (rc < 0) { /* epoll itself is out of room: nothing on this loop works any more */
        decree_fatal("cannot watch a hook: %s", uv_strerror(rc));
    }
}

static void watch_child(struct hook *h, uv_loop_t *loop)
{
    h->pidfd = (int)syscall(SYS_pidfd_open, h->pid, 0); /* glibc has a function from 2.36 on */
    if (h->pidfd >= 0) {
        watch_fd(h, &h->exit_poll, h->pidfd, on_exit_readable);
    } else {
        (void)uv_timer_init(loop, &h->exit_timer);
        h->exit_timer.data = h;
        (void)uv_timer_start(&h->exit_timer, on_exit_timer, 1, EXIT_LOOK_MS);
    }
    watch_fd(h, &h->out_poll, h->out_fd, on_output);
    h->open_handles += 2;
}

static int start_child(struct hook *h, uv_loop_t *loop, const struct hook_spec *spec)
{
    _cleanup_close_ int out_write = -1;
    int pipe_fds[2];
    int rc = find_program(spec->argv[0], &h->program);

    rc = spec->error < 0 ? spec->error : rc;
    if (rc < 0) {
        return rc;
    }
    if (pipe2(pipe_fds, O_CLOEXEC) < 0) {
        return -errno;
    }
    h->out_fd = pipe_fds[0];
    out_write = pipe_fds[1];
    rc = spawn(h, spec, out_write);
    if (rc < 0) {
        h->pid = 0;
        return rc;
    }
    watch_child(h, loop);
    return 0;
}

struct hook *hook_start(uv_loop_t *loop, const struct hook_spec *spec, hook_cb cb, void *data)
{
    struct hook *h = xcalloc(1, sizeof(*h));
    int rc;

    decree_assert(spec->argv != NULL && spec->argv[0] != NULL);
    *h = (struct hook){
        .cb = cb,
        .data = data,
        .timeout_ms = spec->timeout_ms,
        .grace_ms = spec->grace_ms != 0 ? spec->grace_ms : HOOK_GRACE_MS,
        .started_ms = clock_boot_ms(),
        .pidfd = -1,
        .out_fd = -1,
        .open_handles = 1,
    };
    (void)uv_timer_init(loop, &h->timer);
    h->timer.data = h;
    /* uv measures from the start of the turn; a limit counts from now. */
    uv_update_time(loop);
    rc = start_child(h, loop, spec);
    if (rc < 0) {
        h->result.outcome = HOOK_NOT_STARTED;
        h->result.code = rc;
        set_state(h, HOOK_FAILED);
        (void)uv_timer_start(&h->timer, on_timer, 0, 0);
        return h;
    }
    set_state(h, HOOK_RUNNING);
    if (h->timeout_ms != 0) {
        (void)uv_timer_start(&h->timer, on_timer, h->timeout_ms, 0);
    }
    return h;
}

void hook_describe(const struct hook_result *r, struct strbuf *out)
{
    switch (r->outcome) {
    case HOOK_EXITED:
        strbuf_printf(out, "exited with status %d", r->code);
        break;
    case HOOK_SIGNALED:
        strbuf_printf(out, "was killed by signal %d (%s)", r->code, strsignal(r->code));
        break;
    case HOOK_TIMED_OUT:
        strbuf_printf(out, "did not end within %d ms and was killed", r->code);
        break;
    case HOOK_NOT_STARTED:
        strbuf_printf(out, "could not be started: %s: %s", r->program, strerror(-r->code));
        if (r->code == -ENOENT && r->program[0] != '/' && strchr(r->program, '/') != NULL) {
            strbuf_append_str(out, "; commands run in /, so write the program's absolute path");
        }
        break;
    case HOOK_CANCELED:
        strbuf_append_str(out, "was canceled");
        break;
    }
}
