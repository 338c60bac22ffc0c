/* Opens a request, starts the unit, and copies its journal until `systemctl start` returns. The
 * result comes from the run in the store that has the number of the request: the unit also exits
 * with 0 if it has run nothing. */
#include "job_start.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <sys/wait.h>

#include "calendar.h"
#include "clock.h"
#include "job_elsewhere.h"
#include "job_request.h"
#include "job_rows.h"
#include "job_unit.h"
#include "local_job.h"
#include "lock.h"
#include "subprocess.h"
#include "table.h"
#include "this_host.h"

enum { LOOK_MS = 300, REPORT_WAIT_MS = 3000 };

struct start {
    const struct cli *cli;
    const char *name, *unit;
    int64_t request;
    bool is_local;  /* hosts = all: the run is on the disk, and works without the store */
    char *position; /* owned: the option of journalctl for the lines that are not shown yet */
};

/* ---- the output ---- */

/* A message that is no printable UTF-8 comes as an array of bytes. */
static void on_entry(void *data, const char *line)
{
    struct start *s = data;
    json_auto_t *entry = json_loads(line, 0, NULL);
    const json_t *message = json_object_get(entry, "MESSAGE");
    FILE *out = s->cli->format == OUTPUT_JSON ? stderr : stdout;

    if (message == NULL) {
        return;
    }
    v3_for_each (byte, message) {
        (void)fputc((int)json_integer_value(byte), out);
    }
    (void)fprintf(out, "%s\n", v3_text(entry, "MESSAGE"));
    free(s->position);
    s->position = xasprintf("--after-cursor=%s", v3_text(entry, "__CURSOR"));
}

static void show_new_lines(struct start *s)
{
    _cleanup_free_ char *match = xasprintf("_SYSTEMD_UNIT=%s", s->unit);
    _cleanup_free_ char *position = xstrdup(s->position);
    const char *const argv[] = {"journalctl", "--quiet", "--all", "--output=json",
        "--output-fields=MESSAGE", position, match, NULL};

    (void)subprocess_run(argv, on_entry, s);
    (void)fflush(stdout);
}

/* ---- the unit ---- */

static void take_state(void *is_busy, const char *line)
{
    *(bool *)is_busy = strcmp(line, "activating") == 0;
}

static bool is_busy(const char *unit)
{
    bool ret = false;

    (void)subprocess_run((const char *[]){"systemctl", "is-active", unit, NULL}, take_state, &ret);
    return ret;
}

static int run_unit(struct start *s, struct err *reterr)
{
    const pid_t pid = fork();

    if (pid == 0) {
        (void)execlp("systemctl", "systemctl", "start", "--quiet", s->unit, NULL);
        _exit(EXIT_NOT_FOUND);
    }
    if (pid < 0) {
        return err_because(reterr, -errno, "cannot run systemctl");
    }
    while (waitpid(pid, NULL, WNOHANG) == 0) {
        show_new_lines(s);
        if (rpc_pause(s->cli->rpc, LOOK_MS) != 0) {
            (void)kill(pid, SIGKILL);
            text_printf(
                stderr, "decree: the run goes on. To abort it: systemctl stop %s\n", s->unit);
            return RPC_INTERRUPTED;
        }
    }
    (void)subprocess_run((const char *[]){"journalctl", "--sync", NULL}, NULL, NULL);
    show_new_lines(s);
    return 0;
}

/* *ret stays NULL while no run has served the request. */
static int read_stored_run(const struct start *s, json_t **ret, struct err *reterr)
{
    _cleanup_(job_rows_deinit) struct job_rows runs = {0};
    const int r = job_rows_read_runs(s->cli, s->name, &runs, reterr);

    *ret = json_incref(job_find_request(runs.all, s->request));
    return r;
}

static int read_run(const struct start *s, json_t **ret, struct err *reterr)
{
    const struct local_job job = {this_host_setting(s->cli->host, HOST_STATE_DIR), s->name};
    _cleanup_(job_host_deinit) struct job_host record = {0};
    json_auto_t *rows = json_array();
    _cleanup_free_ char *host = NULL;

    if (!s->is_local) {
        return read_stored_run(s, ret, reterr);
    }
    host = lock_host_name(s->cli);
    record = local_job_read(job, (int64_t)clock_wall_ms());
    if (record.schedule.mode != JOB_MODE_NONE) {
        (void)calendar_next(
            record.schedule.on, record.schedule.since_ms, &record.schedule.next_ms, NULL);
    }
    job_rows_add_host(rows, s->name, &record, host);
    *ret = json_incref(job_find_request(rows, s->request));
    return 0;
}

/* Gives the agent a moment, so that the next `decree jobs` shows the result. */
static void await_report(const struct start *s)
{
    const uint64_t end_ms = clock_boot_ms() + REPORT_WAIT_MS;

    do {
        json_auto_t *run = NULL;

        if (read_stored_run(s, &run, NULL) != 0 || json_object_get(run, "took_ms") != NULL) {
            return;
        }
    } while (clock_boot_ms() < end_ms && rpc_pause(s->cli->rpc, LOOK_MS) == 0);
}

/* A start joins a call that is under way, and that call may be older than the request. */
static int await_run(struct start *s, json_t **ret, struct err *reterr)
{
    int r = read_run(s, ret, reterr); /* without a store, the unit would wait for hours */
    bool has_joined = true;

    while (r == 0 && *ret == NULL && has_joined) {
        has_joined = is_busy(s->unit);
        if (has_joined) {
            text_printf(stderr, "decree: waiting: %s is still at work\n", s->unit);
        }
        r = run_unit(s, reterr);
        if (r != 0) {
            return r;
        }
        r = read_run(s, ret, reterr);
    }
    if (r == 0 && *ret == NULL) {
        return err_set(reterr, CMD_SAID_NO, "%s has %s; see systemctl status %s", s->name,
            s->is_local ? "recorded no run" : "not run", s->unit);
    }
    return r;
}

/* ---- the command ---- */

/* Returns the descriptor of the request, or -EINVAL. */
static int open_request(const struct start *s, const char *asked, struct err *reterr)
{
    const char *state_dir = this_host_setting(s->cli->host, HOST_STATE_DIR);
    int fd;

    if (s->name == NULL || !job_has_name(s->name, asked)) {
        return job_elsewhere_refuse(s->cli, asked, reterr);
    }
    fd = job_request_open(state_dir, s->unit, s->request);
    if (fd == -EACCES) {
        return err_set(reterr, -EINVAL, "only root can run a job; use sudo");
    }
    if (fd == -EAGAIN) {
        return err_set(reterr, -EINVAL,
            "another decree jobs --run is running %s; try again after it", s->name);
    }
    if (fd < 0) {
        return err_set(reterr, -EINVAL, "cannot write to the agent's state in %s: %s", state_dir,
            strerror(-fd));
    }
    return fd;
}

static int finish(const struct start *s, const json_t *run)
{
    const int code = (int)v3_int(run, "exit_code");

    if (s->cli->format == OUTPUT_JSON) {
        cmd_print_json(run);
    }
    if (json_object_get(run, "exit_code") == NULL) {
        text_printf(stderr, "decree: the run was cut short; see decree jobs %s\n", s->name);
        return EXIT_LOST;
    }
    if (code != 0) {
        text_printf(stderr, "decree: %s has failed with %d\n", s->name, code);
    }
    return code;
}

int job_start_now(const struct cli *cli, const char *name)
{
    _cleanup_free_ char *unit = job_unit_name(name, ".service");
    _cleanup_free_ char *full_name = job_unit_read(unit, JOB_LINE_NAME);
    _cleanup_free_ char *hosts = job_unit_read(unit, JOB_LINE_HOSTS);
    const int64_t now_ms = (int64_t)clock_wall_ms();
    /* Two hosts may ask in the same millisecond. */
    struct start s = {
        cli, full_name, unit, .request = now_ms * 1000 + (int64_t)(clock_boot_ns() / 1000 % 1000)};
    _cleanup_err_ struct err e = {0};
    _cleanup_close_ int fd = open_request(&s, name, &e);
    json_auto_t *run = NULL;
    int r;

    if (fd < 0) {
        return cmd_fail(fd, &e);
    }
    rpc_catch_interrupts(cli->rpc);
    s.position = xasprintf("--since=@%" PRId64 ".%03d", now_ms / 1000, (int)(now_ms % 1000));
    s.is_local = hosts != NULL;
    r = await_run(&s, &run, &e);
    if (r == 0 && s.is_local) {
        await_report(&s);
    }
    free(s.position);
    if (r != 0) {
        return lock_exit_code(r, &(struct guard_result){0}, &e);
    }
    return finish(&s, run);
}
