/* jobs: shows the runs that `decree once` has recorded, and the slots without a run. */
#include <inttypes.h>

#include "clock.h"
#include "job_record.h"
#include "lock.h"
#include "table.h"

/* The lowest create revision in the queue of the job, or 0. */
static int64_t holder_of(const json_t *kvs, struct bytes name)
{
    int64_t lowest = 0;

    v3_for_each (kv, kvs) {
        _cleanup_free_ char *memory = NULL;
        int64_t created = v3_int(kv, "create_revision");
        struct bytes rest;

        if (bytes_eq(job_key_split(v3_bytes(kv, "key", &memory), &rest), name) &&
            bytes_starts_with(rest, BYTES_LITERAL(JOB_QUEUE "/"))) {
            lowest = lowest == 0 ? created : MIN(lowest, created);
        }
    }
    return lowest;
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

/* If kv has the runs of a job, appends the newest n. Returns whether the job is well. */
static bool list_runs(json_t *rows, const json_t *kv, const json_t *kvs, size_t n)
{
    _cleanup_free_ char *memory = NULL;
    struct bytes rest, name = job_key_split(v3_bytes(kv, "key", &memory), &rest);
    _cleanup_free_ char *shown = text_escaped(name);
    json_auto_t *runs = bytes_is(rest, JOB_RUNS) ? lock_value(kv) : NULL;
    int64_t success_ms = job_success_ms(runs);
    bool is_well = true;

    for (size_t i = 0; i < n && i < json_array_size(runs); i++) {
        json_t *run = json_array_get(runs, i);
        struct job_status s = i == 0
            ? job_status_of(run, holder_of(kvs, name), (int64_t)clock_wall_ms())
            : job_status_of(run, 0, 0);

        add_status(run, shown, &s);
        if (i == 0) {
            is_well = s.is_well;
            (void)json_object_set_new(run, "success_ms", json_integer(success_ms));
        }
        (void)json_array_append(rows, run);
    }
    return is_well;
}

static void add_result(struct table *t, const json_t *run)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    int64_t n_missed = v3_int(run, "missed");

    strbuf_append_str(&text, v3_bool(run, "overlong") ? "overlong" : v3_text(run, "state"));
    if (v3_int(run, "exit_code") != 0) {
        strbuf_printf(&text, " with %" PRId64, v3_int(run, "exit_code"));
    }
    if (n_missed > 0) {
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
        add_result(t, run);
    }
    table_print(t, stdout);
    v3_for_each (run, rows) {
        print_output(run);
    }
}

static int run_jobs(struct cli *cli, const struct args *args)
{
    bool is_single = args->n_words == 1, are_well = true;
    _cleanup_free_ char *scope = is_single ? xasprintf(JOB_KEYS "%s", args->words[0])
                                           : xstrndup(JOB_KEYS, strlen(JOB_KEYS) - 1);
    json_auto_t *reply = NULL, *rows = json_array();
    _cleanup_err_ struct err e = {0};
    int r = rpc_call(cli->rpc, V3_READ, "/kv/range", lock_range(scope), &reply, &e);
    const json_t *kvs = json_object_get(reply, "kvs");

    v3_for_each (kv, kvs) {
        are_well = list_runs(rows, kv, kvs, is_single ? JOB_RUNS_MAX : 1) && are_well;
    }
    if (r == 0 && is_single && json_array_size(rows) == 0) {
        r = err_set(&e, CMD_SAID_NO, "the job %s has never run", args->words[0]);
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
    .summary = "show the latest run of each job, or 20 runs of a job",
    .details = "Exits with 1 if the latest run of a job has failed or is lost, or if five slots\n"
               "in a row have no result. decree once --max-missed sets another number, and\n"
               "with its --report-output a failed run shows the end of its output.\n",
    .run = run_jobs,
};
