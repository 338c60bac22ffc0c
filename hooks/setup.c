/* An interrupted dpkg leaves a host on which each later installation fails. So a setup has three
 * processes, and only the first belongs to the agent:
 *
 *     helper ──> keeper, in a session of its own ──> sh -e SERVICE.sh, in a group of its own
 *
 * The keeper holds the host's lock, and itself records the success. An operator ends a hanging
 * script by its group, which the keeper then takes as a failure. Beside the records, the directory
 * has these files:
 *
 *     lock         while it is locked: "GROUP SINCE SERVICE"
 *     SERVICE.sh, SERVICE.log, apt.conf */
#include "setup.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/wait.h>
#include <systemd/sd-daemon.h>

#include "alloc.h"
#include "apt_locks.h"
#include "clock.h"
#include "file.h"
#include "setup_record.h"
#include "str_list.h"
#include "subprocess.h"
#include "unit_file.h"

#define LOCK "lock"
#define APT_CONFIG "apt.conf"

enum {
    NOT_STARTED = 127, /* as in a shell; likewise the next */
    SIGNALED = 128,
    TAIL_LINES = 25, /* an apply shows 30 lines */
    TAIL_BYTES = 4000,
    APT_RETRIES = 10, /* a script may also name a lock of apt, and fail for another reason */
};

/* Another apt may run. And the site may have written a file of the package already. */
static const char apt_config[] = "DPkg::Lock::Timeout \"600\";\n"
                                 "DPkg::Options { \"--force-confdef\"; \"--force-confold\"; };\n";

struct setup {
    const char *directory, *service, *id;
    int dir_fd;
    struct strbuf script;
    uint64_t apt_deadline_ms;
};

/* ---- questions ---- */

struct setup_run setup_find_run(const char *directory)
{
    _cleanup_free_ char *path = xasprintf("%s/" LOCK, directory);
    _cleanup_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);
    _cleanup_strbuf_ struct strbuf text = {0};
    struct setup_run run = {.exists = true};
    char *rest;

    if (fd < 0 || flock(fd, LOCK_SH | LOCK_NB) == 0) {
        return (struct setup_run){0};
    }
    (void)file_read_fd(fd, sizeof(run.service), &text);
    run.group = (pid_t)strtol(strbuf_cstr(&text), &rest, 10);
    run.since_ms = strtoll(rest, &rest, 10);
    (void)snprintf(run.service, sizeof(run.service), "%s", rest + (rest[0] == ' '));
    return run;
}

/* ---- the script ---- */

static _noreturn_ void give_up(const char *deed, int error)
{
    (void)fprintf(stderr, "the setup cannot %s: %s\n", deed, strerror(error));
    _exit(NOT_STARTED);
}

static void save(const struct setup *s, const char *name, struct bytes contents)
{
    const int rc = file_write_at(s->dir_fd, name, contents);

    if (rc < 0) {
        give_up("write its files", -rc);
    }
}

static int open_log(const struct setup *s, int flags)
{
    _cleanup_free_ char *name = xasprintf("%s" SETUP_LOG_SUFFIX, s->service);

    return openat(s->dir_fd, name, flags | O_NOFOLLOW | O_CLOEXEC, 0600);
}

/* A mask finds only whole lines of a secret, so the text begins with a line. */
static struct bytes read_tail(const struct setup *s, uint8_t memory[TAIL_BYTES])
{
    _cleanup_close_ int log = open_log(s, O_RDONLY);
    const off_t from = MAX(lseek(log, 0, SEEK_END) - TAIL_BYTES, (off_t)0);
    const ssize_t n = pread(log, memory, TAIL_BYTES, from);
    struct bytes text = bytes_make(memory, (size_t)MAX(n, (ssize_t)0));

    if (from > 0) {
        (void)bytes_cut(&text, '\n');
    }
    return text;
}

/* needrestart would restart the store, the agent, and the unit of this script. The wait for apt
 * happens here, so that an operator can end it as any script. */
static _noreturn_ void become_script(const struct setup *s, int lock_fd, bool awaits_apt)
{
    _cleanup_free_ char *script = xasprintf("%s/%s.sh", s->directory, s->service);
    _cleanup_free_ char *apt = xasprintf("%s/" APT_CONFIG, s->directory);

    save(s, script, strbuf_bytes(&s->script));
    save(s, apt, bytes_str(apt_config));
    (void)setenv("APT_CONFIG", apt, true);
    (void)setenv("DEBIAN_FRONTEND", "noninteractive", true);
    (void)setenv("NEEDRESTART_SUSPEND", "1", true);
    (void)unsetenv("DECREE_VALUES"); /* that file comes after the setup */
    (void)signal(SIGPIPE, SIG_DFL);
    (void)setpgid(0, 0);
    (void)!ftruncate(lock_fd, 0);
    (void)dprintf(lock_fd, "%d %" PRIu64 " %s", (int)getpid(), clock_wall_ms(), s->service);
    if (awaits_apt) {
        (void)dprintf(STDOUT_FILENO, "The setup waits for another apt, and then runs again.\n");
        apt_locks_await(s->apt_deadline_ms);
    }
    (void)execl("/bin/sh", "sh", "-e", script, NULL);
    give_up("start /bin/sh", errno);
}

/* Returns the status as a shell does. */
static int await(pid_t pid)
{
    int status;

    if (pid < 0 || waitpid(pid, &status, 0) < 0) {
        give_up("start a process", errno);
    }
    return WIFEXITED(status) ? WEXITSTATUS(status) : SIGNALED + WTERMSIG(status);
}

/* ---- the keeper ---- */

static int take_lock(const struct setup *s)
{
    const int fd =
        openat(s->dir_fd, LOCK, O_WRONLY | O_CREAT | O_APPEND | O_NOFOLLOW | O_CLOEXEC, 0600);

    if (fd < 0 || flock(fd, LOCK_EX) < 0 || ftruncate(fd, 0) < 0) {
        give_up("take its lock", errno);
    }
    return fd;
}

/* The agent's pipe may close at any time. */
static void use_log(const struct setup *s)
{
    _cleanup_close_ int log = open_log(s, O_WRONLY | O_CREAT | O_TRUNC | O_APPEND);
    _cleanup_close_ int nothing = open("/dev/null", O_RDONLY | O_CLOEXEC);

    if (log < 0) {
        give_up("open its log", errno);
    }
    (void)dup2(nothing, STDIN_FILENO);
    (void)dup2(log, STDOUT_FILENO);
    (void)dup2(log, STDERR_FILENO);
}

static void record(const struct setup *s, const char *id)
{
    const int rc = setup_record_write(s->directory, s->service, id);

    if (rc < 0) {
        give_up("write its record", -rc);
    }
}

/* A power cut must not keep the record, and lose the work. */
static void record_success(const struct setup *s)
{
    _cleanup_close_ int root = open("/", O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    (void)syncfs(root);
    record(s, s->id);
}

static void on_unit(void *units, const char *line)
{
    _cleanup_free_ char *name = xstrndup(line, strcspn(line, " /"));

    if (unit_name_is(name, ".service")) {
        str_list_put(units, name);
    }
}

static struct str_list list_active_units(void)
{
    static const char *const argv[] = {"systemctl", "list-units", "--type=service",
        "--state=active,activating,reloading", "--plain", "--no-legend", "--full", NULL};
    struct str_list units = {0};

    if (sd_booted() > 0) {
        (void)subprocess_run(argv, on_unit, &units);
    }
    return units;
}

static void record_started_units(const struct setup *s, const struct str_list *before)
{
    _cleanup_str_list_ struct str_list after = list_active_units();

    for (size_t i = 0; i < after.n; i++) {
        if (!str_list_has(before, after.items[i])) {
            (void)setup_record_add_unit(s->directory, after.items[i]);
        }
    }
}

static int run_script(const struct setup *s, int lock_fd, bool awaits_apt)
{
    pid_t script;

    use_log(s);
    script = fork();
    if (script == 0) {
        become_script(s, lock_fd, awaits_apt);
    }
    return await(script);
}

/* An operator's signal ends a setup for good. */
static bool has_met_other_apt(const struct setup *s, int code)
{
    uint8_t memory[TAIL_BYTES];

    if (code == 0 || code > SIGNALED || clock_boot_ms() >= s->apt_deadline_ms) {
        return false;
    }
    return apt_locks_are_blamed(read_tail(s, memory));
}

static int keep(struct setup *s)
{
    _cleanup_str_list_ struct str_list active = {0};
    int lock_fd, code;

    (void)setsid();
    lock_fd = take_lock(s);
    if (setup_record_is_done(s->directory, s->service, s->id)) {
        return 0;
    }
    record(s, "");
    active = list_active_units();
    s->apt_deadline_ms = clock_boot_ms() + APT_LOCKS_WAIT_S * UINT64_C(1000);
    code = run_script(s, lock_fd, false);
    for (int i = 0; i < APT_RETRIES && has_met_other_apt(s, code); i++) {
        code = run_script(s, lock_fd, true);
    }
    record_started_units(s, &active); /* a failed script may have installed its package too */
    if (code == 0) {
        record_success(s);
    }
    return code;
}

/* ---- the helper ---- */

static void print_tail(const struct setup *s)
{
    uint8_t memory[TAIL_BYTES];
    struct bytes text = read_tail(s, memory);
    size_t n_lines = 0;

    for (struct bytes rest = text; rest.len > 0; n_lines++) {
        (void)bytes_cut(&rest, '\n');
    }
    for (; n_lines > TAIL_LINES; n_lines--) {
        (void)bytes_cut(&text, '\n');
    }
    (void)file_write_all(STDOUT_FILENO, text);
}

void setup_main(char **words)
{
    struct setup s = {.directory = words[1], .service = words[2], .id = words[3]};
    const int rc = file_read_fd(STDIN_FILENO, SETUP_SCRIPT_MAX, &s.script);
    pid_t keeper;
    int code;

    (void)signal(SIGPIPE, SIG_IGN);
    s.dir_fd = open(s.directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (s.dir_fd < 0) {
        give_up("open its directory", errno);
    }
    if (rc < 0 || s.script.len == 0) {
        give_up("read its script", rc < 0 ? -rc : ENODATA);
    }
    keeper = fork();
    if (keeper == 0) {
        _exit(keep(&s));
    }
    code = await(keeper);
    if (code != 0) {
        print_tail(&s);
    }
    _exit(code);
}
