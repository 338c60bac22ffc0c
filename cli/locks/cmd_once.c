/* once. All hosts queue for the lock of a job (job_record.h has the keys). Each holder in turn
 * reads the latest run, and runs the command if its slot is still due. So the hosts behind the
 * runner are its substitutes. */
#include <errno.h>
#include <inttypes.h>

#include "clock.h"
#include "duration.h"
#include "job_record.h"
#include "lock.h"
#include "output_tail.h"
#include "slot.h"
#include "table.h"

enum { PATIENCE_MS_MAX = 10 * 60 * 1000 /* for a lost store; at most half a slot */ };

enum { OUTPUT_LOOK_MS = 10 };

static const struct duration_rule every_rule = {
    .min_ms = 1000, .max_ms = UINT64_C(366) * 24 * 60 * 60 * 1000};

struct job {
    struct lock lock;
    const char *name;
    int64_t every_ms, max_missed;
    bool runs_again, reports_output;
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

/* Writes only while the lock is held, and reads the runs back. The compare of the revision makes a
 * repeated or delayed request harmless. */
static int write_runs(struct job *j, struct err *reterr)
{
    json_auto_t *wanted = json_incref(j->runs);
    _cleanup_free_ char *text = json_dumps(wanted, JSON_COMPACT);
    json_t *is_held = json_pack("{s:o, s:s, s:o}", "key", v3_from_bytes(bytes_str(j->lock.key)),
        "target", "CREATE", "create_revision", v3_from_int(j->lock.token));
    json_t *is_unchanged =
        v3_compare_mod(json_pack("{s:O}", "key", j->key), "EQUAL", j->mod_revision);
    json_t *put = json_pack(
        "{s:{s:O, s:o}}", "request_put", "key", j->key, "value", v3_from_bytes(bytes_str(text)));
    int r = session_call(j->lock.session, "/kv/txn",
        json_pack("{s:[o, o], s:[o]}", "compare", is_held, is_unchanged, "success", put), NULL,
        reterr);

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
    return j->runs_again || slot_is_due(j->slot, latest_run(j));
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
    return write_runs(j, reterr);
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
    if (write_runs(j, &e) != 0) {
        (void)fprintf(stderr, "decree: the result is not confirmed, so %s may run again: %s\n",
            j->name, e.text);
    }
}

/* Returns 0 with the lock, or CMD_SAID_NO if another run has served the slot. */
static int await_turn(struct job *j, struct err *reterr)
{
    int waited = 0, r = read_runs(j, reterr);

    if (r == 0 && is_due(j)) {
        waited = lock_await(&j->lock, (uint64_t)(j->slot.end_ms - j->boot_time_ms), reterr);
        r = waited != 0 && waited != SESSION_TIME_UP ? waited : read_runs(j, reterr);
    }
    if (r != 0) {
        return r;
    }
    if (waited == SESSION_TIME_UP && (j->runs_again || latest_run(j).slot_ms < j->slot.start_ms)) {
        return err_set(reterr, waited,
            "%s has missed a slot, since an earlier run still goes on; see decree jobs %s", j->name,
            j->name);
    }
    return waited == 0 && is_due(j) ? 0 : CMD_SAID_NO;
}

/* Returns as await_turn, with the start recorded. Begins anew while the store is lost. */
static int take_turn(struct job *j, struct err *reterr)
{
    uint64_t until_ms = j->called_ms + (uint64_t)MIN(j->every_ms / 2, (int64_t)PATIENCE_MS_MAX);
    json_auto_t *self = lock_contender(1);
    _cleanup_free_ char *value = json_dumps(self, JSON_COMPACT);
    const struct lock fresh = j->lock;

    for (bool is_first = true;; is_first = false) {
        int r = lock_join(&j->lock, 0, value, reterr);

        r = r != 0 ? r : find_slot(j, reterr);
        r = r != 0 ? r : await_turn(j, reterr);
        r = r != 0 ? r : record_start(j, self, reterr);
        if (!session_may_retry(r, reterr) || clock_boot_ms() >= until_ms) {
            return r;
        }
        if (is_first && !fresh.is_quiet) {
            text_printf(stderr, "decree: tries on for %s: %s\n",
                text_age((int64_t)(until_ms - clock_boot_ms())).text, reterr->text);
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

static int read_flags(const struct args *args, struct job *j, struct err *reterr)
{
    uint64_t every_ms;

    if (!args_has(args, FLAG_EVERY) || args->n_rest == 0) {
        return err_set(reterr, -EINVAL, "write: decree once NAME --every 1h -- COMMAND");
    }
    if (j->name[0] == '\0' || strchr(j->name, '/') != NULL) {
        return err_set(reterr, -EINVAL, "a job needs a name without a slash");
    }
    if (args_duration_within(args, FLAG_EVERY, &every_rule, &every_ms, reterr) < 0) {
        return -EINVAL;
    }
    j->every_ms = (int64_t)every_ms;
    if (args_int64(args, FLAG_MAX_MISSED, &j->max_missed, reterr) < 0 || j->max_missed < 0) {
        return err_set(reterr, -EINVAL, "--max-missed takes a number of slots, or 0 for never");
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
    struct job j = {
        .lock = {.rpc = cli->rpc, .name = queue, .ttl_ms = SESSION_TTL_MS, .is_quiet = is_quiet},
        .name = args->words[0],
        .max_missed = JOB_MISSED_MAX,
        .runs_again = args_has(args, FLAG_AGAIN),
        .reports_output = args_has(args, FLAG_REPORT_OUTPUT),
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
    } else if (r == CMD_SAID_NO && !is_quiet) {
        (void)fprintf(stderr,
            "decree: this slot has had its run; see decree jobs %s. To repeat it, add --again\n",
            j.name);
    }
    lock_deinit(&j.lock);
    strbuf_deinit(&j.output);
    json_decref(j.key);
    json_decref(j.runs);
    return lock_exit_code(
        r == CMD_SAID_NO ? 0 : lock_advise(cli, r, "readwrite", scope, &e), &result, &e);
}

const struct command cmd_once = {
    .name = "once",
    .usage = "NAME --every DURATION -- COMMAND...",
    .summary = "run a command on one host in each slot of time",
    .details = "Put the same line into the crontab of all hosts. One host runs the command and\n"
               "exits with its code. The other hosts wait, take over if that host dies or\n"
               "lacks the program, and otherwise exit with 0. Slots count from 1970, in UTC.\n"
               "A lost store is awaited for half a slot, and at most for ten minutes.\n"
               "With --report-output, each reader of decree jobs sees the last lines of a failed\n"
               "run, and no secret in them is masked. The command then writes to pipes.\n",
    .flags = {FLAG(EVERY), FLAG(LOCK_TTL), FLAG(AGAIN), FLAG(MAX_MISSED), FLAG(REPORT_OUTPUT)},
    .traits = COMMAND_TAKES_REST,
    .run = run_once,
};
