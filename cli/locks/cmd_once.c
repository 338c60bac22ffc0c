/* once. All hosts queue for the lock of a job (job_record.h has the keys). Each holder in turn
 * reads the latest run, and runs the command if it is still due: by its slot with --every, and else
 * by its schedule. So the hosts behind the runner are its substitutes. */
#include <errno.h>
#include <inttypes.h>

#include "clock.h"
#include "duration.h"
#include "job_record.h"
#include "lock.h"
#include "once_calendar.h"
#include "output_tail.h"
#include "run_as.h"
#include "slot.h"
#include "table.h"
#include "this_host.h"

enum { PATIENCE_MS_MAX = 10 * 60 * 1000 /* for a lost store; at most half a slot */ };

enum { OUTPUT_LOOK_MS = 10 };

static const struct duration_rule every_rule = {
    .min_ms = 1000, .max_ms = UINT64_C(366) * 24 * 60 * 60 * 1000};

struct job {
    struct lock lock;
    const char *name;
    int64_t every_ms, max_missed;
    bool runs_again, reports_output;
    bool has_slots;
    bool lacks_login;
    struct once_calendar calendar; /* unless it has slots */
    json_t *schedule_key;          /* owned */
    int64_t schedule_revision;
    struct strbuf output; /* its last lines */
    uint64_t called_ms;   /* by clock_boot_ms */
    int64_t boot_time_ms; /* plus clock_boot_ms: the corrected time since 1970 */
    struct slot slot;
    json_t *key, *runs;   /* owned */
    int64_t mod_revision; /* of the runs */
};

/* ---- the slot ---- */

static int64_t job_now_ms(const struct job *j)
{
    return j->boot_time_ms + (int64_t)clock_boot_ms();
}

/* Members that do not tell their time have no say. */
static int64_t ask_correction(const struct job *j, const json_t *urls)
{
    int64_t asked_ms = job_now_ms(j);
    json_auto_t *rows = rpc_statuses(j->lock.rpc, urls, 0);
    _cleanup_free_ int64_t *offsets_ms = NULL;
    size_t n = 0;

    v3_for_each (row, rows) {
        int64_t time_ms = v3_int(json_object_get(row, "status"), "time_ms");

        if (time_ms > 0 && time_ms < INT64_MAX / 2) {
            LIST_ADD(offsets_ms, n) =
                time_ms - asked_ms - (int64_t)json_real_value(json_object_get(row, "took_ms"));
        }
    }
    return slot_clock_correction(offsets_ms, n, j->every_ms);
}

static int find_slot(struct job *j, struct err *reterr)
{
    json_auto_t *reply = NULL, *urls = json_array();
    int r = session_call(j->lock.session, "/cluster/member/list", json_object(), &reply, reterr);
    int64_t correction_ms;

    if (r != 0) {
        return r;
    }
    v3_for_each (member, json_object_get(reply, "members")) {
        json_t *url = json_array_get(json_object_get(member, "clientURLs"), 0);

        if (json_is_string(url)) {
            json_array_append(urls, url);
        }
    }
    correction_ms = ask_correction(j, urls);
    if (correction_ms != 0) {
        (void)fprintf(stderr,
            "decree: this host's clock is %s %s the members, so their time counts; check NTP\n",
            text_age(llabs(correction_ms)).text, correction_ms > 0 ? "behind" : "ahead of");
    }
    j->boot_time_ms += correction_ms;
    j->slot = slot_at(j->boot_time_ms + (int64_t)j->called_ms, j->every_ms);
    if (!j->has_slots) { /* only limits the wait */
        j->slot.start_ms = j->boot_time_ms + (int64_t)j->called_ms;
        j->slot.end_ms = j->slot.start_ms + j->calendar.wait_ms;
    }
    return 0;
}

/* ---- the runs ---- */

static void take_runs(struct job *j, const json_t *range)
{
    const json_t *kv = json_array_get(json_object_get(range, "kvs"), 0);
    json_auto_t *runs = lock_value(kv);

    json_decref(j->runs);
    j->runs = json_is_array(runs) ? TAKE_PTR(runs) : json_array();
    j->mod_revision = v3_int(kv, "mod_revision");
}

static int read_runs(struct job *j, struct err *reterr)
{
    json_auto_t *reply = NULL;
    int r = session_call(
        j->lock.session, "/kv/range", json_pack("{s:O}", "key", j->key), &reply, reterr);

    take_runs(j, reply);
    return r;
}

/* Reads the runs too. */
static int read_job(struct job *j, struct err *reterr)
{
    _cleanup_free_ char *memory = NULL;
    json_auto_t *reply = NULL;
    const json_t *kv;
    int r;

    if (j->has_slots) {
        return read_runs(j, reterr);
    }
    /* In the other order, a substitute could see the next due time without the running run. */
    r = session_call(
        j->lock.session, "/kv/range", json_pack("{s:O}", "key", j->schedule_key), &reply, reterr);
    r = r != 0 ? r : read_runs(j, reterr);
    if (r != 0) {
        return r;
    }
    kv = json_array_get(json_object_get(reply, "kvs"), 0);
    j->schedule_revision = v3_int(kv, "mod_revision");
    return once_calendar_read(&j->calendar, v3_bytes(kv, "value", &memory),
        json_array_get(j->runs, 0), job_now_ms(j), reterr);
}

static void add_put(json_t *txn, json_t *key, int64_t mod_revision, char *text_consume)
{
    _cleanup_free_ char *text = text_consume;

    json_array_append_new(json_object_get(txn, "compare"),
        v3_compare_mod(json_pack("{s:O}", "key", key), "EQUAL", mod_revision));
    json_array_append_new(json_object_get(txn, "success"),
        json_pack(
            "{s:{s:O, s:o}}", "request_put", "key", key, "value", v3_from_bytes(bytes_str(text))));
}

/* Writes only while the lock is held, and reads the runs back. The compare of the revision makes a
 * repeated or delayed request harmless. */
static int write_runs(struct job *j, bool with_schedule, struct err *reterr)
{
    json_auto_t *wanted = json_incref(j->runs);
    json_t *txn = json_pack("{s:[o], s:[]}", "compare", lock_compare_held(&j->lock), "success");
    int r;

    add_put(txn, j->key, j->mod_revision, json_dumps(wanted, JSON_COMPACT));
    if (with_schedule) {
        add_put(
            txn, j->schedule_key, j->schedule_revision, job_schedule_format(&j->calendar.schedule));
    }
    r = session_call(j->lock.session, "/kv/txn", txn, NULL, reterr);
    r = r != 0 ? r : read_runs(j, reterr);
    if (r == 0 && !json_equal(j->runs, wanted)) {
        return err_set(reterr, SESSION_LOST, "the lock of the job %s is lost", j->name);
    }
    return r;
}

static struct slot_run latest_run(const struct job *j)
{
    const json_t *run = json_array_get(j->runs, 0);

    return (struct slot_run){v3_int(run, "slot_ms"), json_object_get(run, "exit_code") != NULL};
}

/* ---- the turn ---- */

static bool is_due(const struct job *j)
{
    if (j->runs_again) {
        return true;
    }
    return j->has_slots
        ? slot_is_due(j->slot, latest_run(j))
        : job_schedule_is_due(&j->calendar.schedule, json_array_get(j->runs, 0), job_now_ms(j));
}

/* Whether no run has begun for the time of this call. */
static bool is_unserved(const struct job *j)
{
    return j->has_slots ? latest_run(j).slot_ms < j->slot.start_ms
                        : job_schedule_is_due(&j->calendar.schedule, NULL, j->slot.start_ms);
}

static int record_start(struct job *j, const json_t *self, struct err *reterr)
{
    /* A repeated run must not make a later slot due again. */
    int64_t slot_ms =
        slot_is_due(j->slot, latest_run(j)) ? j->slot.start_ms : latest_run(j).slot_ms;

    json_array_insert_new(j->runs, 0,
        json_pack("{s:s, s:I, s:I, s:I, s:I, s:I, s:I}", "host", v3_text(self, "host"), "token",
            (json_int_t)j->lock.token, "every_ms", (json_int_t)j->every_ms, "slot_ms",
            (json_int_t)slot_ms, "started_ms", (json_int_t)job_now_ms(j), "max_missed",
            (json_int_t)j->max_missed, "success_ms", (json_int_t)job_success_ms(j->runs)));
    while (json_array_remove(j->runs, JOB_RUNS_MAX) == 0) {}
    if (!j->has_slots && once_calendar_start(&j->calendar, json_array_get(j->runs, 0), reterr) < 0) {
        return -EINVAL;
    }
    return write_runs(j, !j->has_slots, reterr);
}

static void record_end(struct job *j, const struct guard_result *result)
{
    _cleanup_err_ struct err e = {0};
    json_t *run = json_array_get(j->runs, 0);

    json_object_set_new(run, "took_ms", json_integer(job_now_ms(j) - v3_int(run, "started_ms")));
    if (result->exit_code != 0) {
        field_set_text(run, "output", strbuf_cstr(&j->output));
    }
    /* After a shutdown of this host, or without the program, the next host takes over. */
    if (result->cannot_start) {
        json_object_set_new(run, "start_error", json_integer(result->exit_code));
    } else if (result->exit_code == 0 || !result->was_asked_to_end) {
        json_object_set_new(run, "exit_code", json_integer(result->exit_code));
    }
    if (write_runs(j, false, &e) != 0) {
        (void)fprintf(stderr, "decree: the result is not confirmed, so %s may run again: %s\n",
            j->name, e.text);
    }
}

/* Returns 0 with the lock, or CMD_SAID_NO if another run has served the slot. */
static int await_turn(struct job *j, struct err *reterr)
{
    int waited = 0, r = read_job(j, reterr);

    if (r == 0 && !is_due(j)) {
        return CMD_SAID_NO;
    }
    if (r == 0) {
        waited = lock_await(&j->lock, (uint64_t)(j->slot.end_ms - j->boot_time_ms), reterr);
        r = waited != 0 && waited != SESSION_TIME_UP ? waited : read_job(j, reterr);
    }
    if (r != 0) {
        return r;
    }
    if (waited == SESSION_TIME_UP && (j->runs_again || is_unserved(j))) {
        return err_set(reterr, waited,
            "%s has missed a slot, since an earlier run still goes on; see decree jobs %s", j->name,
            j->name);
    }
    return waited == 0 && is_due(j) ? 0 : CMD_SAID_NO;
}

/* Until when the call tries to reach the store, by clock_boot_ms. */
static uint64_t patience_end_ms(const struct job *j)
{
    if (j->slot.end_ms != 0) { /* it has been in the queue */
        return (uint64_t)(j->slot.end_ms - j->boot_time_ms);
    }
    if (j->lacks_login) {
        return 0;
    }
    if (j->has_slots) {
        return j->called_ms + (uint64_t)MIN(j->every_ms / 2, (int64_t)PATIENCE_MS_MAX);
    }
    return j->called_ms + (uint64_t)j->calendar.wait_ms;
}

static bool may_join_again(int outcome, const struct err *e)
{
    if (outcome == V3_REFUSED && e->cause == DECREE_ELEASE_NOT_FOUND) {
        return true;
    }
    return outcome == SESSION_LOST || session_may_retry(outcome, e);
}

/* Returns as await_turn, with the start recorded. Begins anew while the store is lost. */
static int take_turn(struct job *j, struct err *reterr)
{
    json_auto_t *self = lock_contender(1);
    _cleanup_free_ char *value = json_dumps(self, JSON_COMPACT);
    const struct lock fresh = j->lock;

    for (bool is_first = true;; is_first = false) {
        int r = lock_join(&j->lock, 0, value, reterr);

        r = r != 0 ? r : find_slot(j, reterr);
        r = r != 0 ? r : await_turn(j, reterr);
        r = r != 0 ? r : record_start(j, self, reterr);
        if (!may_join_again(r, reterr) || clock_boot_ms() >= patience_end_ms(j)) {
            return r;
        }
        if (is_first && !fresh.is_quiet) {
            text_printf(stderr, "decree: tries on for %s: %s\n",
                text_age((int64_t)(patience_end_ms(j) - clock_boot_ms())).text, reterr->text);
        }
        lock_deinit(&j->lock);
        j->lock = fresh;
        if (rpc_idle(fresh.rpc, SESSION_RETRY_MS) != 0) {
            return RPC_INTERRUPTED;
        }
    }
}

static int run_command(
    struct job *j, char *const *argv, struct guard_result *ret, struct err *reterr)
{
    struct output_tail tail;
    int r;

    if (!j->reports_output) {
        return lock_run(&j->lock, argv, ret, reterr);
    }
    r = output_tail_begin(&tail, reterr);
    if (r != 0) {
        return r;
    }
    r = lock_run(&j->lock, argv, ret, reterr);
    output_tail_close(&tail);
    /* The reader may be slow. If the lock ended meanwhile, another host would run the job again. */
    while (!tail.is_passed_on && rpc_idle(j->lock.rpc, OUTPUT_LOOK_MS) == 0) {}
    output_tail_end(&tail, &j->output);
    return r;
}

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

static int read_flags(const struct args *args, struct job *j, struct err *reterr)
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
    j->lock.user = args->values[FLAG_RUN_AS];
    if (j->lock.user != NULL && run_as_check(j->lock.user, reterr) < 0) {
        return -EINVAL;
    }
    return args_duration(args, FLAG_LOCK_TTL, &j->lock.ttl_ms, reterr);
}

static int run_once(struct cli *cli, const struct args *args)
{
    uint64_t called_ms = clock_boot_ms();
    bool is_quiet = isatty(STDERR_FILENO) != 1; /* cron mails each line */
    _cleanup_free_ char *scope = xasprintf(JOB_KEYS "%s", args->words[0]);
    _cleanup_free_ char *queue = xasprintf("%s" JOB_QUEUE, scope);
    _cleanup_free_ char *key = xasprintf("%s" JOB_RUNS, scope);
    _cleanup_free_ char *schedule_key = xasprintf("%s" JOB_NEXT, scope);
    struct job j = {
        .lock = {.rpc = cli->rpc, .name = queue, .ttl_ms = SESSION_TTL_MS, .is_quiet = is_quiet},
        .name = args->words[0],
        .max_missed = JOB_MISSED_MAX,
        .runs_again = args_has(args, FLAG_AGAIN),
        .reports_output = args_has(args, FLAG_REPORT_OUTPUT),
        .has_slots = args_has(args, FLAG_EVERY),
        .lacks_login = cli->standing == CLI_SHUT_OUT && this_host_is_secured(cli->host),
        .schedule_key = v3_from_bytes(bytes_str(schedule_key)),
        .called_ms = called_ms,
        .boot_time_ms = (int64_t)clock_wall_ms() - (int64_t)called_ms,
        .key = v3_from_bytes(bytes_str(key))};
    _cleanup_err_ struct err e = {0};
    struct guard_result result = {0};
    int r = read_flags(args, &j, &e);

    r = r != 0 ? r : take_turn(&j, &e);
    r = r != 0 ? r : run_command(&j, args->rest, &result, &e);
    if (r == 0) {
        record_end(&j, &result);
    } else if (r == V3_UNREACHABLE && j.lacks_login) {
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
    strbuf_deinit(&j.output);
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
               "exits with its code. The other hosts wait, take over if that host dies or\n"
               "lacks the program, and otherwise exit with 0.\n"
               "With --on, each run stores the next due time, and an earlier call does nothing.\n"
               "A calendar is as in systemd.time(7), and in UTC unless it has a time zone. A lost\n"
               "store is awaited until the next due time. With --again, --on may be left out.\n"
               "With --every in its place, each slot of time has a run. Slots count from 1970, in\n"
               "UTC. A store that is lost at the call is awaited for half a slot, and at most\n"
               "for ten minutes.\n"
               "With --report-output, each reader of decree jobs sees the last lines of a failed\n"
               "run, and no secret in them is masked. The command then writes to pipes.\n",
    .flags = {FLAG(ON), FLAG(RUN_AS), FLAG(EVERY), FLAG(LOCK_TTL), FLAG(AGAIN), FLAG(MAX_MISSED),
        FLAG(REPORT_OUTPUT)},
    .traits = COMMAND_TAKES_REST,
    .run = run_once,
};
