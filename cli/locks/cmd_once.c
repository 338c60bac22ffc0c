/* once and jobs. All hosts queue for the lock of a job. Each holder in turn reads the latest run,
 * and runs the command if its slot is still due. So the hosts behind the runner are its
 * substitutes.
 *
 *     LOCK_JOBS/NAME/queue/LEASE   the lock
 *     LOCK_JOBS/NAME/runs          a JSON array, the newest run first
 *
 * A run has "host", "token", "every_ms", "slot_ms" and "started_ms"; later "took_ms"; and
 * "exit_code" unless it was cut short. */
#include <errno.h>
#include <inttypes.h>

#include "clock.h"
#include "duration.h"
#include "lock.h"
#include "slot.h"
#include "table.h"

#define RUNS_SUFFIX "/runs"

enum { RUNS_MAX = 20 /* kept for each job: about 3 KiB */ };

static const struct duration_rule every_rule = {
    .min_ms = 1000, .max_ms = UINT64_C(366) * 24 * 60 * 60 * 1000};

struct job {
    struct lock lock;
    const char *name;
    int64_t every_ms;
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

static int find_slot(struct job *j, int64_t called_ms, struct err *reterr)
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
    j->slot = slot_at(called_ms + correction_ms, j->every_ms);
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

/* ---- once ---- */

static int record_start(struct job *j, const json_t *self, struct err *reterr)
{
    json_array_insert_new(j->runs, 0,
        json_pack("{s:s, s:I, s:I, s:I, s:I}", "host", v3_text(self, "host"), "token",
            (json_int_t)j->lock.token, "every_ms", (json_int_t)j->every_ms, "slot_ms",
            (json_int_t)j->slot.start_ms, "started_ms", (json_int_t)job_now_ms(j)));
    while (json_array_remove(j->runs, RUNS_MAX) == 0) {}
    return write_runs(j, reterr);
}

static void record_end(struct job *j, const struct guard_result *result)
{
    _cleanup_err_ struct err e = {0};
    json_t *run = json_array_get(j->runs, 0);

    json_object_set_new(run, "took_ms", json_integer(job_now_ms(j) - v3_int(run, "started_ms")));
    /* A shutdown of this host is no failure of the job: the next host takes over. */
    if (result->exit_code == 0 || !result->was_asked_to_end) {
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

    if (r == 0 && slot_is_due(j->slot, latest_run(j))) {
        waited = lock_await(&j->lock, (uint64_t)(j->slot.end_ms - j->boot_time_ms), reterr);
        r = waited != 0 && waited != SESSION_TIME_UP ? waited : read_runs(j, reterr);
    }
    if (r != 0) {
        return r;
    }
    if (waited == SESSION_TIME_UP && latest_run(j).slot_ms < j->slot.start_ms) {
        return err_set(reterr, waited,
            "%s has missed a slot, since an earlier run still goes on; see decree jobs %s", j->name,
            j->name);
    }
    return waited == 0 && slot_is_due(j->slot, latest_run(j)) ? 0 : CMD_SAID_NO;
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
    return args_duration(args, FLAG_LOCK_TTL, &j->lock.ttl_ms, reterr);
}

static int run_once(struct cli *cli, const struct args *args)
{
    int64_t called_ms = (int64_t)clock_wall_ms();
    bool is_quiet = isatty(STDERR_FILENO) != 1; /* cron mails each line */
    _cleanup_free_ char *scope = xasprintf(LOCK_JOBS "%s", args->words[0]);
    _cleanup_free_ char *queue = xasprintf("%s/queue", scope);
    _cleanup_free_ char *key = xasprintf("%s" RUNS_SUFFIX, scope);
    struct job j = {
        .lock = {.rpc = cli->rpc, .name = queue, .ttl_ms = SESSION_TTL_MS, .is_quiet = is_quiet},
        .name = args->words[0],
        .boot_time_ms = called_ms - (int64_t)clock_boot_ms(),
        .key = v3_from_bytes(bytes_str(key))};
    json_auto_t *self = lock_contender(1);
    _cleanup_free_ char *value = json_dumps(self, JSON_COMPACT);
    _cleanup_err_ struct err e = {0};
    struct guard_result result = {0};
    int r = read_flags(args, &j, &e);

    r = r != 0 ? r : lock_join(&j.lock, 0, value, &e);
    r = r != 0 ? r : find_slot(&j, called_ms, &e);
    r = r != 0 ? r : await_turn(&j, &e);
    r = r != 0 ? r : record_start(&j, self, &e);
    r = r != 0 ? r : lock_run(&j.lock, args->rest, &result, &e);
    if (r == 0) {
        record_end(&j, &result);
    } else if (r == CMD_SAID_NO && !is_quiet) {
        (void)fprintf(stderr, "decree: this slot has had its run; see decree jobs %s\n", j.name);
    }
    lock_deinit(&j.lock);
    json_decref(j.key);
    json_decref(j.runs);
    return lock_exit_code(r == CMD_SAID_NO ? 0 : lock_advise(r, scope, &e), &result, &e);
}

/* ---- jobs ---- */

enum run_state { RUN_OK, RUN_RUNNING, RUN_FAILED, RUN_LOST };

static enum run_state state_of(const json_t *run, const json_t *kvs)
{
    if (json_object_get(run, "exit_code") != NULL) {
        return v3_int(run, "exit_code") == 0 ? RUN_OK : RUN_FAILED;
    }
    v3_for_each (kv, kvs) {
        if (v3_int(kv, "create_revision") == v3_int(run, "token")) {
            return RUN_RUNNING;
        }
    }
    return RUN_LOST;
}

/* If kv has the runs of a job, appends the newest n with "job" and "state". Returns false if the
 * newest run has failed or is lost. */
static bool list_runs(json_t *rows, const json_t *kv, const json_t *kvs, size_t n)
{
    static const char *const states[] = {"ok", "running", "failed", "lost"};
    _cleanup_strbuf_ struct strbuf name = {0};
    _cleanup_free_ char *key = NULL;
    json_auto_t *runs = lock_value(kv);
    const char *rest;

    if (json_array_size(runs) == 0 || v3_bytes(kv, "key", &key).len < strlen(LOCK_JOBS)) {
        return true;
    }
    rest = key + strlen(LOCK_JOBS);
    text_escape(&name, bytes_make(rest, strcspn(rest, "/")));
    for (size_t i = 0; i < n && i < json_array_size(runs); i++) {
        json_t *run = json_array_get(runs, i);

        json_object_set_new(run, "job", json_string(strbuf_cstr(&name)));
        json_object_set_new(run, "state", json_string(states[state_of(run, kvs)]));
        json_array_append(rows, run);
    }
    return state_of(json_array_get(runs, 0), kvs) <= RUN_RUNNING;
}

static void print_runs(const json_t *rows)
{
    _cleanup_table_ struct table *t = table_new("JOB|EVERY|STARTED|HOST|TOOK|RESULT");

    v3_for_each (run, rows) {
        table_addf(t, "%s", v3_text(run, "job"));
        table_addf(t, "%s", text_age(v3_int(run, "every_ms")).text);
        table_add_time(t, v3_uint(run, "started_ms"));
        table_add(t, bytes_str(v3_text(run, "host")), 0);
        table_addf(t, "%s",
            json_object_get(run, "took_ms") != NULL ? text_age(v3_int(run, "took_ms")).text : "-");
        if (v3_int(run, "exit_code") != 0) {
            table_addf(t, "failed with %" PRId64, v3_int(run, "exit_code"));
        } else {
            table_addf(t, "%s", v3_text(run, "state"));
        }
    }
    table_print(t, stdout);
}

static int run_jobs(struct cli *cli, const struct args *args)
{
    bool is_single = args->n_words == 1, are_well = true;
    _cleanup_free_ char *scope = is_single ? xasprintf(LOCK_JOBS "%s", args->words[0])
                                           : xstrndup(LOCK_JOBS, strlen(LOCK_JOBS) - 1);
    json_auto_t *reply = NULL, *rows = json_array();
    _cleanup_err_ struct err e = {0};
    int r = rpc_call(cli->rpc, V3_READ, "/kv/range", lock_range(scope), &reply, &e);
    const json_t *kvs = json_object_get(reply, "kvs");

    v3_for_each (kv, kvs) {
        are_well = list_runs(rows, kv, kvs, is_single ? RUNS_MAX : 1) && are_well;
    }
    if (r == 0 && is_single && json_array_size(rows) == 0) {
        r = err_set(&e, CMD_SAID_NO, "the job %s has never run", args->words[0]);
    }
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    if (cli->format == OUTPUT_JSON) {
        cmd_print_json(rows);
    } else {
        print_runs(rows);
    }
    return are_well ? EXIT_DONE : EXIT_SAID_NO;
}

const struct command cmd_once = {
    .name = "once",
    .usage = "NAME --every DURATION -- COMMAND...",
    .summary = "run a command on one host in each slot of time",
    .details = "Put the same line into the crontab of all hosts. One host runs the command and\n"
               "ends with its exit code. The other hosts wait, take over if that host dies, and\n"
               "otherwise end with 0. Slots are counted from 1970, in UTC.\n",
    .flags = {FLAG(EVERY), FLAG(LOCK_TTL)},
    .traits = COMMAND_TAKES_REST,
    .run = run_once,
};

const struct command cmd_jobs = {
    .name = "jobs",
    .usage = "[NAME]",
    .summary = "show the latest run of each job, or 20 runs of a job",
    .details = "Ends with 1 if the latest run of a job has failed or is lost.\n",
    .run = run_jobs,
};
