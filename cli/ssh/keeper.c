/* Ctrl-C must not reach ssh, since the command needs its tunnel to roll back. So ssh runs in a
 * background process group. The kernel stops it there when it prompts. It then gets the terminal
 * until it has connected. */
#include "keeper.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>

#include "clock.h"
#include "file.h"
#include "ssh_process.h"

enum {
    LOOK_MS = 5,
    SLOW_MS = 3000, /* a slower ssh may wait for a touch of a key, or a login in a browser */
};

/* ---- files ---- */

int keeper_open_log(const struct keeper *k, const char *name)
{
    return openat(k->directory_fd, name, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
}

int keeper_new_log(const struct keeper *k, const char *name)
{
    (void)unlinkat(k->directory_fd, name, 0); /* an earlier ssh may still write */
    return keeper_open_log(k, name);
}

char *keeper_load(const struct keeper *k, const char *name)
{
    char *text = file_load(k->directory, name);

    return text != NULL ? text : xstrdup("");
}

bool keeper_has_heard(const struct keeper *k, const char *words)
{
    _cleanup_free_ char *errors = keeper_load(k, KEEPER_ERRORS);

    return strstr(errors, words) != NULL;
}

bool socket_is_served(const char *path)
{
    _cleanup_close_ int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    struct sockaddr_un address = {.sun_family = AF_UNIX};

    if (fd < 0 || strlen(path) >= sizeof(address.sun_path)) {
        return false;
    }
    memcpy(address.sun_path, path, strlen(path));
    return connect(fd, (const struct sockaddr *)&address, sizeof(address)) == 0;
}

/* ---- ssh ---- */

static void take_terminal_back(const struct keeper *k)
{
    if (k->ssh != 0 && tcgetpgrp(k->terminal_fd) == k->ssh) {
        (void)tcsetpgrp(k->terminal_fd, k->command_group);
    }
}

void keeper_release_ssh(struct keeper *k)
{
    take_terminal_back(k);
    k->ssh = 0;
}

/* The group also has the ssh for a jump host. SIGTERM lets a prompt restore the terminal. */
void keeper_end_ssh(struct keeper *k)
{
    if (k->ssh != 0) {
        (void)kill(-k->ssh, tcgetpgrp(k->terminal_fd) == k->ssh ? SIGTERM : SIGKILL);
        (void)waitpid(k->ssh, NULL, WUNTRACED);
        (void)kill(-k->ssh, SIGKILL);
    }
    keeper_release_ssh(k);
}

static bool lend_terminal(struct keeper *k)
{
    const pid_t owner = tcgetpgrp(k->terminal_fd);

    if (owner != k->command_group && owner != k->ssh) {
        (void)file_write_at(k->directory_fd, KEEPER_ERRORS,
            BYTES_LITERAL("ssh has a question, but this command runs in the background"));
        return false;
    }
    k->has_prompted = true;
    return tcsetpgrp(k->terminal_fd, k->ssh) == 0 && kill(-k->ssh, SIGCONT) == 0;
}

bool keeper_has_ssh(struct keeper *k)
{
    int status = 0;

    if (k->ssh == 0) {
        return false;
    }
    if (waitpid(k->ssh, &status, WNOHANG | WUNTRACED) == 0) {
        return true;
    }
    if (WIFSTOPPED(status)) {
        return WSTOPSIG(status) == SIGSTOP || lend_terminal(k);
    }
    if (WIFSIGNALED(status) && WTERMSIG(status) == SIGINT && k->has_prompted) {
        take_terminal_back(k);
        (void)kill(-k->command_group, SIGINT);
        keeper_quit(k);
    }
    return false;
}

static void show_errors(struct keeper *k)
{
    _cleanup_free_ char *errors = keeper_load(k, KEEPER_ERRORS);

    if (strlen(errors) > k->n_shown) {
        (void)file_write_all(k->terminal_fd, bytes_str(errors + k->n_shown));
        k->n_shown = strlen(errors);
    }
}

bool keeper_run_ssh(
    struct keeper *k, const char *host, const char *const *options, const char *socket, int out_fd)
{
    _cleanup_close_ int errors = keeper_new_log(k, KEEPER_ERRORS);
    const uint64_t slow_ms = clock_boot_ms() + SLOW_MS;

    decree_assert(k->ssh == 0);
    k->ssh = ssh_start(
        &(struct ssh_spec){host, options, .out = out_fd, .errors = errors, .has_own_group = true});
    k->has_prompted = false;
    k->n_shown = 0;
    for (;;) {
        const bool runs = keeper_has_ssh(k); /* with ControlPersist, a child takes over */

        if (socket != NULL && socket_is_served(socket)) {
            take_terminal_back(k);
            return true;
        }
        if (!runs) {
            keeper_end_ssh(k);
            return false;
        }
        if (k->has_prompted || clock_boot_ms() > slow_ms) {
            show_errors(k);
        }
        keeper_rest(k, LOOK_MS);
    }
}

/* ---- the process ---- */

void keeper_quit(struct keeper *k)
{
    keeper_end_ssh(k);
    (void)dir_remove_at(AT_FDCWD, k->directory);
    _exit(0);
}

/* SIGTERM to a whole unit leaves the command its tunnel. */
static sigset_t heeded_signals(void)
{
    sigset_t heeded;

    (void)sigemptyset(&heeded);
    (void)sigaddset(&heeded, SIGCHLD);
    (void)sigaddset(&heeded, KEEPER_END_SIGNAL);
    return heeded;
}

void keeper_rest(struct keeper *k, long ms)
{
    const sigset_t heeded = heeded_signals();
    const struct timespec limit = {ms / 1000, ms % 1000 * 1000000};

    if (sigtimedwait(&heeded, NULL, &limit) == KEEPER_END_SIGNAL) {
        keeper_quit(k);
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

struct keeper keeper_begin(pid_t command, const char *directory, int kept_fd)
{
    struct keeper k = {directory, .command_group = getpgrp()};
    const sigset_t heeded = heeded_signals();
    sigset_t all;

    (void)sigfillset(&all);
    (void)sigprocmask(SIG_SETMASK, &all, NULL);
    (void)signal(SIGCHLD, SIG_DFL);
    (void)setpgid(0, 0);
    (void)prctl(PR_SET_NAME, "decree-tunnel");
    drop_descriptors(kept_fd);
    k.directory_fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    k.terminal_fd = open("/dev/tty", O_RDWR | O_CLOEXEC);
    k.signal_fd = signalfd(-1, &heeded, SFD_CLOEXEC);
    if (prctl(PR_SET_PDEATHSIG, KEEPER_END_SIGNAL) < 0 || getppid() != command) {
        keeper_quit(&k);
    }
    return k;
}
