/* Runs `ssh -N -D SOCKET` for one host after the other. This is a process of its own, so the
 * command never waits for a new connection, and a killed command leaves neither an ssh nor a
 * socket.
 *
 * Ctrl-C must not reach ssh, since the command needs its tunnel to roll back. So ssh runs in a
 * background process group. The kernel stops it there when it prompts. It then gets the terminal
 * until it has connected. */
#include "tunnel_keeper.h"

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include "clock.h"
#include "file.h"
#include "ssh_process.h"

enum {
    LOOK_MS = 5,
    PAUSE_MS = 500, /* before the next connection, once the tunnel has worked */
    SLOW_MS = 3000, /* a slower ssh may wait for a touch of a key, or a login in a browser */
    REST_MS = 60 * 1000,
};

struct keeper {
    const char *directory;
    char *socket; /* owned */
    int directory_fd, terminal_fd;
    pid_t command_group;
    pid_t ssh; /* also its process group; 0: none */
    bool has_prompted;
    size_t n_shown; /* bytes of its errors */
};

static void take_terminal_back(const struct keeper *k)
{
    if (k->ssh != 0 && tcgetpgrp(k->terminal_fd) == k->ssh) {
        (void)tcsetpgrp(k->terminal_fd, k->command_group);
    }
}

/* The group also has the ssh for a jump host. SIGTERM lets a prompt restore the terminal. */
static void end_ssh(struct keeper *k)
{
    if (k->ssh != 0) {
        (void)kill(-k->ssh, tcgetpgrp(k->terminal_fd) == k->ssh ? SIGTERM : SIGKILL);
        (void)waitpid(k->ssh, NULL, WUNTRACED);
        (void)kill(-k->ssh, SIGKILL);
    }
    take_terminal_back(k);
    k->ssh = 0;
    (void)unlink(k->socket);
}

_noreturn_ static void quit(struct keeper *k)
{
    end_ssh(k);
    (void)dir_remove_at(AT_FDCWD, k->directory);
    _exit(0);
}

/* Returns early for news of ssh. SIGTERM to a whole unit leaves the command its tunnel. */
static void rest(struct keeper *k, long ms)
{
    sigset_t news;

    (void)sigemptyset(&news);
    (void)sigaddset(&news, SIGCHLD);
    (void)sigaddset(&news, TUNNEL_END_SIGNAL);
    if (sigtimedwait(&news, NULL, &(struct timespec){ms / 1000, ms % 1000 * 1000000}) ==
        TUNNEL_END_SIGNAL) {
        quit(k);
    }
}

/* ---- one ssh ---- */

/* A shared connection refuses a socket for -D. Below the level INFO, ssh does not say that
 * forwarding is forbidden. The user's own forwardings may be busy. */
static void start_ssh(struct keeper *k, const char *host, bool is_patient)
{
    const char *const options[] = {"-N", "-oControlPath=none", "-oLogLevel=INFO",
        "-oExitOnForwardFailure=no", "-oClearAllForwardings=no", "-oServerAliveInterval=2",
        "-oServerAliveCountMax=3", "-D", k->socket, is_patient ? NULL : "-oConnectTimeout=10",
        NULL};
    _cleanup_close_ int errors =
        openat(k->directory_fd, TUNNEL_ERRORS, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

    k->ssh = ssh_start(
        &(struct ssh_spec){host, options, .out = errors, .errors = errors, .has_own_group = true});
    k->has_prompted = false;
    k->n_shown = 0;
}

static bool lend_terminal(struct keeper *k)
{
    const pid_t owner = tcgetpgrp(k->terminal_fd);

    if (owner != k->command_group && owner != k->ssh) {
        (void)file_write_at(k->directory_fd, TUNNEL_ERRORS,
            BYTES_LITERAL("ssh has a question, but this command runs in the background"));
        return false;
    }
    k->has_prompted = true;
    return tcsetpgrp(k->terminal_fd, k->ssh) == 0 && kill(-k->ssh, SIGCONT) == 0;
}

static bool is_running(struct keeper *k)
{
    int status = 0;

    if (waitpid(k->ssh, &status, WNOHANG | WUNTRACED) == 0) {
        return true;
    }
    if (WIFSTOPPED(status)) {
        return WSTOPSIG(status) == SIGSTOP || lend_terminal(k);
    }
    if (WIFSIGNALED(status) && WTERMSIG(status) == SIGINT && k->has_prompted) {
        take_terminal_back(k);
        (void)kill(-k->command_group, SIGINT);
        quit(k);
    }
    return false;
}

static void show_errors(struct keeper *k)
{
    _cleanup_free_ char *errors = file_load(k->directory, TUNNEL_ERRORS);

    if (errors != NULL && strlen(errors) > k->n_shown) {
        (void)file_write_all(k->terminal_fd, bytes_str(errors + k->n_shown));
        k->n_shown = strlen(errors);
    }
}

static bool try_host(struct keeper *k, const char *host, bool is_patient)
{
    const uint64_t slow_ms = clock_boot_ms() + SLOW_MS;

    start_ssh(k, host, is_patient);
    while (is_running(k)) {
        if (access(k->socket, F_OK) == 0) {
            take_terminal_back(k);
            (void)file_write_at(k->directory_fd, TUNNEL_HOST, bytes_str(host));
            return true;
        }
        if (k->has_prompted || clock_boot_ms() > slow_ms) {
            show_errors(k);
        }
        rest(k, LOOK_MS);
    }
    end_ssh(k);
    return false;
}

static bool has_said(const struct keeper *k, const char *words)
{
    _cleanup_free_ char *errors = file_load(k->directory, TUNNEL_ERRORS);

    return errors != NULL && strstr(errors, words) != NULL;
}

/* The prompt of a jump host counts towards the timeout of the host behind it. */
static bool connect_to(struct keeper *k, const char *host)
{
    if (try_host(k, host, false)) {
        return true;
    }
    if (!k->has_prompted || !has_said(k, "during banner exchange")) {
        return false;
    }
    return try_host(k, host, true);
}

/* ---- all hosts ---- */

/* Returns the position of the connected host. */
static size_t connect_first(struct keeper *k, const struct str_list *hosts, int report_fd)
{
    _cleanup_strbuf_ struct strbuf report = {0};

    for (size_t i = 0; i < hosts->n; i++) {
        _cleanup_free_ char *errors = NULL, *line = NULL;

        if (connect_to(k, hosts->items[i])) {
            (void)file_write_all(report_fd, BYTES_LITERAL(TUNNEL_READY));
            (void)close(report_fd);
            return i;
        }
        errors = file_load(k->directory, TUNNEL_ERRORS);
        line = ssh_explain(hosts->items[i], errors != NULL ? errors : "");
        strbuf_printf(&report, "\n  %s", line);
    }
    (void)file_write_all(report_fd, strbuf_bytes(&report));
    quit(k);
}

/* A server may ban an address after a few failed logins, so a denial ends the tries at a host. */
_noreturn_ static void stay_connected(struct keeper *k, const struct str_list *hosts, size_t at)
{
    bool *denies = xcalloc(hosts->n, sizeof(*denies));

    for (;;) {
        while (k->ssh != 0 && is_running(k)) {
            rest(k, REST_MS);
        }
        end_ssh(k);
        at = (at + 1) % hosts->n;
        if (!denies[at]) {
            if (connect_to(k, hosts->items[at])) {
                continue;
            }
            denies[at] = has_said(k, "Permission denied");
            rest(k, 0); /* takes the news of the failed ssh */
        }
        rest(k, PAUSE_MS);
    }
}

/* The reader of a pipe must see its end when the command closes it. The numbers stay taken, since
 * libuv closes two of them after each fork. */
static void drop_descriptors(int kept_fd)
{
    DIR *all = opendir("/proc/self/fd");
    const int null_fd = open("/dev/null", O_RDWR);

    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        (void)dup2(null_fd, fd);
    }
    if (all == NULL) {
        return;
    }
    for (const struct dirent *e; (e = readdir(all)) != NULL;) {
        const int fd = (int)strtol(e->d_name, NULL, 10);

        if (fd > STDERR_FILENO && fd != kept_fd && fd != null_fd && fd != dirfd(all)) {
            (void)dup3(null_fd, fd, O_CLOEXEC);
        }
    }
    (void)closedir(all);
}

void tunnel_keeper_main(
    pid_t command, const struct str_list *hosts, const char *directory, int report_fd)
{
    struct keeper k = {
        directory, xasprintf("%s/" TUNNEL_SOCKET, directory), .command_group = getpgrp()};
    sigset_t all;

    (void)sigfillset(&all);
    (void)sigprocmask(SIG_SETMASK, &all, NULL);
    (void)signal(SIGCHLD, SIG_DFL);
    (void)setpgid(0, 0);
    (void)prctl(PR_SET_NAME, "decree-tunnel");
    drop_descriptors(report_fd);
    k.directory_fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    k.terminal_fd = open("/dev/tty", O_RDWR | O_CLOEXEC);
    if (prctl(PR_SET_PDEATHSIG, TUNNEL_END_SIGNAL) < 0 || getppid() != command) {
        quit(&k);
    }
    stay_connected(&k, hosts, connect_first(&k, hosts, report_fd));
}
