/* once: reads the flags, takes the turn (once_turn.c), and runs the command (once_run.c). */
#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>

#include "coordinate_commands.h"
#include "duration.h"
#include "login.h"
#include "once_job.h"
#include "fleet_keys.h"
#include "run_as.h"

static const struct duration_rule every_rule = {
    .min_ms = 1000, .max_ms = UINT64_C(366) * 24 * 60 * 60 * 1000};

static int read_calendar(const struct args *args, struct job *j, struct err *reterr)
{
    const char *section = getenv(JOB_VARIABLE);

    if (args_has(args, FLAG_MAX_MISSED)) {
        return err_set(reterr, -EINVAL, "--max-missed needs --every; with --on, each run counts");
    }
    if (once_calendar_init(&j->calendar, args->values[FLAG_ON], job_now_ms(j), reterr) < 0) {
        err_prefix(reterr, "--on");
        return -EINVAL;
    }
    j->calendar.obeys = j->runs_again || (section != NULL && strcmp(section, j->name) == 0);
    j->every_ms = j->calendar.period_ms;
    j->lock.is_quiet = false;
    return 0;
}

static int read_slots(const struct args *args, struct job *j, struct err *reterr)
{
    uint64_t every_ms;

    if (args_has(args, FLAG_ON)) {
        return err_set(reterr, -EINVAL, "give either --on or --every");
    }
    if (args_duration_within(args, FLAG_EVERY, &every_rule, &every_ms, reterr) < 0) {
        return -EINVAL;
    }
    j->every_ms = (int64_t)every_ms;
    if (args_int64(args, FLAG_MAX_MISSED, &j->max_missed, reterr) < 0 || j->max_missed < 0) {
        return err_set(reterr, -EINVAL, "--max-missed takes a number of slots, or 0 for never");
    }
    return 0;
}

static int read_flags(
    const struct cli *cli, const struct args *args, struct job *j, struct err *reterr)
{
    bool has_time = j->has_slots || j->runs_again || args_has(args, FLAG_ON);

    if (!has_time || args->n_rest == 0) {
        return err_set(reterr, -EINVAL,
            "write: decree once NAME --every 1h -- COMMAND; or --on 03:30 in place of --every");
    }
    if (j->name[0] == '\0' || strchr(j->name, '/') != NULL) {
        return err_set(reterr, -EINVAL, "a job needs a name without a slash");
    }
    if ((j->has_slots ? read_slots : read_calendar)(args, j, reterr) < 0) {
        return -EINVAL;
    }
    j->as.user = args_has(args, FLAG_RUN_AS) ? xstrdup(args->values[FLAG_RUN_AS]) : NULL;
    j->as.dir = args_has(args, FLAG_RUN_DIR) ? xstrdup(args->values[FLAG_RUN_DIR]) : NULL;
    if (j->as.user != NULL && run_as_check(j->as.user, reterr) < 0) {
        return -EINVAL;
    }
    if (args_int64(args, FLAG_RETRIES, &j->n_retries, reterr) < 0 || j->n_retries < 0 ||
        j->n_retries > JOB_RETRIES_MAX) {
        return err_set(reterr, -EINVAL, "--retries takes a number from 0 to %d", JOB_RETRIES_MAX);
    }
    if (j->calendar.obeys && !j->runs_again) {
        once_section_init(j, cli);
    }
    return args_duration(args, FLAG_LOCK_TTL, &j->lock.ttl_ms, reterr);
}

/* A reboot waits until no job has this file locked. A job that begins just before the shutdown waits
 * here, so it takes no run that it could not finish. Returns the descriptor, or -1 for a user other
 * than root, and on a host without Decree's units. */
static int delay_reboots(void)
{
    const int fd = open(FLEET_JOBS_FILE, O_RDONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);

    if (fd >= 0) {
        (void)flock(fd, LOCK_SH);
    }
    return fd;
}

static int run_once(struct cli *cli, const struct args *args)
{
    uint64_t called_ms = clock_boot_ms();
    _cleanup_close_ int jobs_fd = delay_reboots();
    bool is_quiet = isatty(STDERR_FILENO) != 1; /* cron mails each line */
    _cleanup_free_ char *scope = xasprintf(JOB_KEYS "%s", args->words[0]);
    _cleanup_free_ char *queue = xasprintf("%s" JOB_QUEUE, scope);
    _cleanup_free_ char *key = xasprintf("%s" JOB_RUNS, scope);
    _cleanup_free_ char *schedule_key = xasprintf("%s" JOB_NEXT, scope);
    struct job j = {
        .lock = {.rpc = cli->rpc, .name = queue, .ttl_ms = SESSION_TTL_MS, .is_quiet = is_quiet},
        .name = args->words[0],
        .argv = args->rest,
        .max_missed = JOB_MISSED_MAX,
        .runs_again = args_has(args, FLAG_AGAIN),
        .reports_output = args_has(args, FLAG_REPORT_OUTPUT),
        .has_slots = args_has(args, FLAG_EVERY),
        .lacks_login = login_is_missing(cli),
        .schedule_key = v3_from_bytes(bytes_str(schedule_key)),
        .called_ms = called_ms,
        .boot_time_ms = (int64_t)clock_wall_ms() - (int64_t)called_ms,
        .key = v3_from_bytes(bytes_str(key))};
    _cleanup_err_ struct err e = {0};
    struct guard_result result = {0};
    int r = read_flags(cli, args, &j, &e);

    if (r == 0 && job_is_section(&j)) {
        r = (j.section.is_local ? once_local_run : once_section_run)(&j, &result, &e);
    } else if (r == 0) {
        r = once_take_turn(&j, &e);
        r = r != 0 ? r : once_run(&j, &result, &e);
    }
    if ((r == V3_UNREACHABLE || r == V3_REFUSED) && j.lacks_login) {
        err_set(&e, r,
            "this user has no login, so %s has not run. Call decree once as root, and name the "
            "user of the command with --as USER",
            j.name);
    } else if (r == CMD_SAID_NO && !j.has_slots) {
        once_calendar_explain(&j.calendar, j.name);
    } else if (r == CMD_SAID_NO && !is_quiet) {
        (void)fprintf(stderr,
            "decree: this slot has had its run; see decree jobs %s. To repeat it, add --again\n",
            j.name);
    }
    lock_deinit(&j.lock);
    run_as_deinit(&j.as);
    strbuf_deinit(&j.output);
    once_section_deinit(&j.section);
    free(j.calendar.on);
    json_decref(j.schedule_key);
    json_decref(j.key);
    json_decref(j.runs);
    return lock_exit_code(
        r == CMD_SAID_NO ? 0 : lock_advise(cli, r, "readwrite", scope, &e), &result, &e);
}

const struct command cmd_once = {
    .name = "once",
    .usage = "NAME --on CALENDAR -- COMMAND...",
    .summary = "run a command on one host for each due time",
    .details = "Call it from a timer or crontab on all hosts. One host runs the command and\n"
               "exits with its code. The other hosts wait, and exit with 0. One takes over if\n"
               "that host lacks the program, or if it dies and --retries allows another run.\n"
               "With --on, each run stores the next due time, and an earlier call does nothing.\n"
               "A calendar is as in systemd.time(7) or crontab(5), and in UTC unless it ends with\n"
               "a time zone. A lost store is awaited until the next due time. With --again, --on\n"
               "may be left out.\n"
               "With --every in its place, each slot of time has a run. Slots count from 1970, in\n"
               "UTC. A store that is lost at the call is awaited for half a slot, and at most\n"
               "for ten minutes.\n"
               "With --report-output, each reader of decree jobs sees the last lines of a failed\n"
               "run. The command then writes to pipes. A bare decree once knows no secrets, so\n"
               "it masks none; a [job] of a service masks all secrets of its host.\n",
    .flags = {FLAG(ON), FLAG(RUN_AS), FLAG(EVERY), FLAG(LOCK_TTL), FLAG(AGAIN), FLAG(MAX_MISSED),
        FLAG(RUN_DIR), FLAG(RETRIES), FLAG(REPORT_OUTPUT)},
    .traits = COMMAND_TAKES_REST,
    .run = run_once,
};
