/* Operators wrap systemctl, and read its messages. So this file runs it, and does not use D-Bus. */
#include "reboot_system.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <signal.h>
#include <sys/wait.h>

#include "child.h"
#include "clock.h"
#include "commands.h"
#include "file.h"

constexpr size_t OUTPUT_BYTES_MAX = (size_t)1024 * 1024;
constexpr int LOOK_MS = 5;

#define WORDS(...) ((const char *const[]){__VA_ARGS__, nullptr})
#define OWN_UNITS "decree-reboot"

/* Returns the exit code, or -ECHILD with a text. The errors of the program go to standard error.
 * A signal ends the program, unless rpc is nullptr. */
static int run(struct rpc *rpc, const char *const *argv, struct strbuf *out, struct err *reterr)
{
    _cleanup_close_ int in = open("/dev/null", O_RDONLY | O_CLOEXEC);
    _cleanup_close_ int output = file_in_memory((struct bytes){});
    const pid_t pid = child_start(argv, in, out != nullptr ? output : STDERR_FILENO, reterr);
    int status = 0;

    if (pid < 0) {
        return pid;
    }
    while (waitpid(pid, &status, rpc != nullptr ? WNOHANG : 0) == 0) {
        if (rpc_pause(rpc, LOOK_MS) != 0) {
            (void)kill(pid, SIGKILL);
        }
    }
    if (out != nullptr && lseek(output, 0, SEEK_SET) == 0) {
        (void)file_read_fd(output, OUTPUT_BYTES_MAX, out);
    }
    if (!WIFEXITED(status)) {
        return err_set(reterr, -ECHILD, "%s was killed", argv[0]);
    }
    return WEXITSTATUS(status);
}

static enum reboot_verdict run_to_pass(
    struct rpc *rpc, const char *const *argv, struct strbuf *out, struct err *why)
{
    const int code = run(rpc, argv, out, why);
    _cleanup_strbuf_ struct strbuf line = {};

    if (code <= 0) {
        return code == 0 ? REBOOT_PASSES : REBOOT_FAILS;
    }
    for (const char *const *word = argv; *word != nullptr; word++) {
        strbuf_printf(&line, "%s%s", word != argv ? " " : "", *word);
    }
    (void)err_set(why, CMD_SAID_NO, "%s has ended with %d", strbuf_cstr(&line), code);
    return REBOOT_FAILS;
}

/* The words may have a secret, so a failure names only the program. */
enum reboot_verdict reboot_system_run(struct rpc *rpc, const char *const *argv, struct err *why)
{
    const int code = run(rpc, argv, nullptr, why);

    if (code > 0) {
        (void)err_set(why, CMD_SAID_NO,
            "the check of " REBOOT_UNIT_DONE " has ended with %d; see its journal", code);
    }
    return code == 0 ? REBOOT_PASSES : REBOOT_FAILS;
}

/* ---- whether a reboot is required ---- */

/* Debian's kernels leave no mark unless a package such as unattended-upgrades is installed. */
static bool has_new_kernel(void)
{
    const time_t booted_s = (time_t)((clock_wall_ms() - clock_boot_ms()) / 1000);
    bool is_new = false;
    glob_t kernels = {};

    (void)glob("/boot/vmlinu[xz]-*", 0, nullptr, &kernels);
    for (size_t i = 0; i < kernels.gl_pathc; i++) {
        struct stat st = {};

        is_new = is_new || (stat(kernels.gl_pathv[i], &st) == 0 && st.st_ctime > booted_s);
    }
    globfree(&kernels);
    return is_new;
}

/* dnf also ends with 1 if it lacks this command, but then prints nothing on standard output. */
static int ask_dnf(struct rpc *rpc, bool *ret, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf out = {};
    const int code =
        run(rpc, WORDS("dnf", "--disablerepo=*", "needs-restarting", "-r"), &out, nullptr);

    *ret = code == 1;
    if (code == 0 || (code == 1 && out.len > 0)) {
        return 0;
    }
    return err_set(reterr, CMD_SAID_NO,
        "cannot tell whether a reboot is required: this is no Debian, and dnf needs-restarting -r "
        "fails. Install dnf-plugins-core, or leave out --if-required");
}

int reboot_system_is_required(struct rpc *rpc, bool *ret, struct err *reterr)
{
    *ret = file_exists("/run", "reboot-required") || has_new_kernel();
    if (*ret || file_exists("/etc", "debian_version")) {
        return 0;
    }
    return ask_dnf(rpc, ret, reterr);
}

/* ---- systemd ---- */

enum reboot_verdict reboot_system_prepare_boot(struct rpc *rpc, struct err *why)
{
    _cleanup_strbuf_ struct strbuf command = {};

    if (run_to_pass(rpc, WORDS("systemctl", "show", "--value", "-p", "ExecStart", REBOOT_UNIT_DONE),
            &command, why) != REBOOT_PASSES) {
        return REBOOT_FAILS;
    }
    if (strstr(strbuf_cstr(&command), " --booted") == nullptr) {
        (void)err_set(why, CMD_SAID_NO,
            "nothing would bring this host back after its boot, since " REBOOT_UNIT_DONE " does "
            "not run decree reboot --booted. See: systemctl cat " REBOOT_UNIT_DONE);
        return REBOOT_FAILS;
    }
    if (run_to_pass(rpc, WORDS("systemctl", "--quiet", "--no-reload", "enable", REBOOT_UNIT_DONE),
            nullptr, why) != REBOOT_PASSES) {
        return REBOOT_FAILS;
    }
    /* systemd syncs no link. */
    (void)dir_sync_parent("/etc/systemd/system/multi-user.target.wants/" REBOOT_UNIT_DONE);
    return REBOOT_PASSES;
}

static bool is_system_in(const char *state)
{
    _cleanup_strbuf_ struct strbuf out = {};

    (void)run(nullptr, WORDS("systemctl", "is-system-running"), &out, nullptr);
    struct bytes rest = strbuf_bytes(&out);

    return bytes_is(bytes_cut(&rest, '\n'), state);
}

/* The state says already that the host goes down, so no signal to this process stops the command.
 * The shutdown may end the command itself. */
enum reboot_verdict reboot_system_shut_down(struct err *why)
{
    const int code = run(nullptr, WORDS("systemctl", "reboot"), nullptr, why);

    if (code == 0 || is_system_in("stopping")) {
        err_clear(why);
        return REBOOT_WAITS;
    }
    if (code > 0) {
        (void)err_set(why, CMD_SAID_NO,
            "systemctl reboot has ended with %d. A program may inhibit the shutdown; see "
            "systemd-inhibit --list",
            code);
    }
    return REBOOT_FAILS;
}

/* "degraded" says that some unit has failed, which has a test of its own. */
enum reboot_verdict reboot_system_await_boot(struct err *why)
{
    if (is_system_in("running") || is_system_in("degraded")) {
        return REBOOT_PASSES;
    }
    (void)err_set(why, CMD_SAID_NO, "waits for the end of the boot; see systemctl list-jobs");
    return REBOOT_WAITS;
}

enum reboot_verdict reboot_system_list_failed(
    struct rpc *rpc, struct arena *a, struct texts *ret, struct err *why)
{
    _cleanup_strbuf_ struct strbuf out = {};
    const enum reboot_verdict verdict = run_to_pass(rpc,
        WORDS("systemctl", "list-units", "--state=failed", "--plain", "--full", "--no-legend"),
        &out, why);

    *ret = (struct texts){};
    for (struct bytes rest = strbuf_bytes(&out); rest.len > 0;) {
        struct bytes line = bytes_cut(&rest, '\n');
        const struct bytes unit = bytes_cut(&line, ' ');
        _cleanup_free_ char *name = xasprintf("%.*s", (int)unit.len, (const char *)unit.data);

        if (unit.len > 0 && !bytes_starts_with(unit, BYTES_LITERAL(OWN_UNITS))) {
            texts_add(a, ret, name);
        }
    }
    return verdict;
}

static void command_done_unit(const char *const *argv)
{
    _cleanup_err_ struct err e = {};

    if (child_run(argv, &e) != 0) {
        (void)cmd_fail(CMD_SAID_NO, &e);
    }
}

void reboot_system_start_done(void)
{
    command_done_unit(WORDS("systemctl", "start", "--no-block", REBOOT_UNIT_DONE));
}

void reboot_system_stop_done(void)
{
    command_done_unit(WORDS("systemctl", "stop", REBOOT_UNIT_DONE));
}
