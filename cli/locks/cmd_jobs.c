/* jobs: shows the recorded runs of `decree once`, the next due times, and missed runs. */
#include "cmd_jobs.h"

#include <inttypes.h>

#include "clock.h"
#include "job_record.h"
#include "lock.h"
#include "selection.h"
#include "table.h"

enum listing { LIST_JOBS, LIST_TROUBLED_JOBS, LIST_RUNS };

struct job {
    char *name; /* owned; with escapes */
    struct job_schedule schedule;
    json_t *runs;   /* owned; or NULL */
    int64_t holder; /* the lowest create revision in its queue, or 0 */
};

static int read_prefix(const struct cli *cli, const char *prefix, json_t *kvs, struct err *reterr)
{
    json_auto_t *reply = NULL;
    const int r = rpc_call(cli->rpc, V3_READ, "/kv/range",
        selection_keys((struct selection){prefix, true}), &reply, reterr);

    (void)json_array_extend(kvs, json_object_get(reply, "kvs"));
    return r;
}

/* A joined host may read only the jobs of its groups. */
static int read_all(const struct cli *cli, json_t *kvs, struct err *reterr)
{
    int r = read_prefix(cli, JOB_KEYS, kvs, reterr);
    json_auto_t *groups = r == V3_REFUSED ? lock_host_groups(cli) : NULL;

    v3_for_each (group, groups) {
        _cleanup_free_ char *prefix = xasprintf(JOB_KEYS "%s.", json_string_value(group));

        r = read_prefix(cli, prefix, kvs, reterr);
        if (r != 0) {
            break;
        }
    }
    return r;
}

/* Returns false if the key belongs to the next job. */
static bool add_key(struct job *job, const json_t *kv)
{
    _cleanup_free_ char *key_memory = NULL, *value_memory = NULL;
    const int64_t created = v3_int(kv, "create_revision");
    struct bytes rest;
    _cleanup_free_ char *name =
        text_escaped(job_key_split(v3_bytes(kv, "key", &key_memory), &rest));

    if (job->name == NULL) {
        job->name = TAKE_PTR(name);
    } else if (strcmp(job->name, name) != 0) {
        return false;
    }
    if (bytes_is(rest, JOB_NEXT)) {
        job->schedule = job_schedule_parse(v3_bytes(kv, "value", &value_memory));
    } else if (bytes_is(rest, JOB_RUNS) && job->runs == NULL) {
        job->runs = lock_value(kv);
    } else if (bytes_starts_with(rest, BYTES_LITERAL(JOB_QUEUE "/"))) {
        job->holder = job->holder == 0 ? created : MIN(job->holder, created);
    }
    return true;
}

/* Scripts know an overlong run as running, until it fails the command. */
static void add_status(json_t *run, const char *name, const struct job_status *s)
{
    bool is_overlong = s->state == JOB_OVERLONG;

    (void)json_object_update_new(run,
        json_pack("{s:s, s:s, s:I, s:b}", "job", name, "state",
            job_state_names[is_overlong && s->is_well ? JOB_RUNNING : s->state], "missed",
            (json_int_t)s->n_missed, "overlong", is_overlong));
    if (s->exit_code != 0) {
        (void)json_object_set_new(run, "exit_code", json_integer(s->exit_code));
    }
}

static json_t *row_without_run(void)
{
    return json_pack("{s:s, s:i, s:i, s:i, s:i}", "host", "", "token", 0, "every_ms", 0, "slot_ms",
        0, "started_ms", 0);
}

static bool is_listed(const struct job_status *s, enum listing listing)
{
    if (listing == LIST_TROUBLED_JOBS) {
        return !s->is_well;
    }
    return listing == LIST_RUNS || s->state != JOB_REMOVED;
}

/* Returns whether the job is well. */
static bool list_job(json_t *rows, const struct job *job, enum listing listing)
{
    json_t *run = json_array_get(job->runs, 0), *row;
    struct job_status s =
        job_status_now(&job->schedule, run, job->holder, (int64_t)clock_wall_ms());
    const size_t n_runs = listing == LIST_RUNS ? json_array_size(job->runs) : 1;

    if ((run == NULL && !s.has_calendar) || !is_listed(&s, listing)) {
        return true;
    }
    row = run != NULL ? json_incref(run) : row_without_run();
    (void)json_object_set_new(row, "success_ms", json_integer(job_success_ms(job->runs)));
    add_status(row, job->name, &s);
    if (s.has_calendar) {
        (void)json_object_update_new(
            row, json_pack("{s:s, s:I}", "on", job->schedule.on, "next_ms", (json_int_t)s.next_ms));
    }
    (void)json_array_append_new(rows, row);
    for (size_t i = 1; i < MIN(n_runs, (size_t)JOB_RUNS_MAX); i++) {
        json_t *earlier = json_array_get(job->runs, i);
        const struct job_status status = job_status_of(earlier, 0, 0);

        add_status(earlier, job->name, &status);
        (void)json_array_append(rows, earlier);
    }
    return s.is_well;
}

/* Returns whether all jobs are well. */
static bool list_jobs(json_t *rows, const json_t *kvs, enum listing listing)
{
    bool are_well = true;

    for (size_t i = 0; i < json_array_size(kvs);) {
        struct job job = {0};

        while (i < json_array_size(kvs) && add_key(&job, json_array_get(kvs, i))) {
            i++;
        }
        are_well = list_job(rows, &job, listing) && are_well;
        free(job.name);
        json_decref(job.runs);
    }
    return are_well;
}

static bool has_calendar(const json_t *run)
{
    return json_object_get(run, "on") != NULL;
}

static void add_text(struct table *t, const char *text)
{
    table_add(t, bytes_str(text[0] != '\0' ? text : "-"), 0);
}

static void add_result(struct table *t, const json_t *run)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    int64_t n_missed = v3_int(run, "missed");

    strbuf_append_str(&text, v3_bool(run, "overlong") ? "overlong" : v3_text(run, "state"));
    if (v3_int(run, "exit_code") != 0) {
        strbuf_printf(&text, " with %" PRId64, v3_int(run, "exit_code"));
    }
    if (n_missed > 0 && !has_calendar(run)) {
        strbuf_printf(
            &text, "; no run in the last %" PRId64 " slot%s", n_missed, n_missed == 1 ? "" : "s");
    }
    table_add(t, strbuf_bytes(&text), 0);
}

static void print_output(const json_t *run)
{
    struct bytes rest = bytes_str(v3_text(run, "output"));

    if (rest.len > 0) {
        text_printf(stdout, "\n%s at %s, on %s:\n", v3_text(run, "job"),
            text_time(v3_uint(run, "started_ms")).text, v3_text(run, "host"));
    }
    while (rest.len > 0) {
        const struct bytes line = bytes_cut(&rest, '\n');

        text_printf(stdout, "    %.*s\n", (int)line.len, (const char *)line.data);
    }
}

static void print_table(const json_t *rows)
{
    _cleanup_table_ struct table *t = NULL;
    bool shows_next = false;

    v3_for_each (run, rows) {
        shows_next = shows_next || has_calendar(run);
    }
    t = table_new(shows_next ? "JOB|EVERY?|STARTED|HOST|TOOK?|RESULT|NEXT"
                             : "JOB|EVERY|STARTED|HOST|TOOK|RESULT");
    v3_for_each (run, rows) {
        const struct quantity every = text_age(v3_int(run, "every_ms"));
        const struct quantity took = text_age(v3_int(run, "took_ms"));

        add_text(t, v3_text(run, "job"));
        add_text(t, has_calendar(run) ? v3_text(run, "on") : every.text);
        table_add_time(t, v3_uint(run, "started_ms"));
        add_text(t, v3_text(run, "host"));
        add_text(t, json_object_get(run, "took_ms") != NULL ? took.text : "");
        add_result(t, run);
        if (shows_next) {
            table_add_time(t, v3_uint(run, "next_ms"));
        }
    }
    table_print(t, stdout);
}

static void print_runs(const json_t *rows)
{
    print_table(rows);
    v3_for_each (run, rows) {
        print_output(run);
    }
}

void jobs_print_troubled(const struct cli *cli)
{
    json_auto_t *kvs = json_array(), *rows = json_array();

    if (read_all(cli, kvs, NULL) == 0 && !list_jobs(rows, kvs, LIST_TROUBLED_JOBS)) {
        print_table(rows);
        (void)puts("For the runs of a job, run: decree jobs NAME\n");
    }
}

static int run_jobs(struct cli *cli, const struct args *args)
{
    const bool is_single = args->n_words == 1;
    _cleanup_free_ char *scope = is_single ? xasprintf(JOB_KEYS "%s", args->words[0])
                                           : xstrndup(JOB_KEYS, strlen(JOB_KEYS) - 1);
    _cleanup_free_ char *prefix = xasprintf("%s/", scope);
    json_auto_t *kvs = json_array(), *rows = json_array();
    _cleanup_err_ struct err e = {0};
    int r = is_single ? read_prefix(cli, prefix, kvs, &e) : read_all(cli, kvs, &e);
    const bool are_well = list_jobs(rows, kvs, is_single ? LIST_RUNS : LIST_JOBS);

    if (r == 0 && is_single && json_array_size(rows) == 0) {
        r = err_set(&e, CMD_SAID_NO,
            "the job %s has never run; decree jobs lists the names, such as GROUP.NAME",
            args->words[0]);
    }
    if (r != 0) {
        return cmd_fail(lock_advise(cli, r, "read", scope, &e), &e);
    }
    if (cli->format == OUTPUT_JSON) {
        cmd_print_json(rows);
    } else {
        print_runs(rows);
    }
    return are_well ? EXIT_DONE : EXIT_SAID_NO;
}

const struct command cmd_jobs = {
    .name = "jobs",
    .usage = "[NAME]",
    .summary = "show the last and next run of each job, or 20 runs of a job",
    .details = "Exits with 1 if the last run of a job has failed or is lost, or if a run has not\n"
               "begun a minute after its due time. A job with --every may miss four slots; see\n"
               "decree once --max-missed. A joined host sees the jobs of its groups.\n",
    .run = run_jobs,
};
