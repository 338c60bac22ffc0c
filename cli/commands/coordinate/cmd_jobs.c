/* jobs: shows the recorded runs of `decree once`, the next due times, and missed runs. */
#include "cmd_jobs.h"

#include <errno.h>
#include <inttypes.h>

#include "coordinate_commands.h"
#include "hint.h"
#include "job_losses.h"
#include "job_rows.h"
#include "job_start.h"
#include "lock.h"
#include "progress.h"
#include "table.h"

static bool has_calendar(const json_t *run)
{
    return json_object_get(run, "on") != NULL;
}

static void add_text(struct table *t, const char *text)
{
    table_add(t, bytes_str(text[0] != '\0' ? text : "-"), 0);
}

static char *result_of(const json_t *row)
{
    const int64_t n_missed = v3_int(row, "missed"), n_retries = v3_int(row, "retries");
    struct strbuf text = {0};

    strbuf_append_str(&text, v3_bool(row, "overlong") ? "overlong" : v3_text(row, "state"));
    if (v3_int(row, "exit_code") != 0) {
        strbuf_printf(&text, " with %" PRId64, v3_int(row, "exit_code"));
    }
    if (n_retries > 0) {
        strbuf_printf(
            &text, " after %" PRId64 " %s", n_retries, n_retries == 1 ? "retry" : "retries");
    }
    if (v3_bool(row, "aborted")) {
        strbuf_append_str(&text, "; aborted");
    } else if (v3_text(row, "stopped")[0] != '\0') {
        strbuf_printf(&text, "; stopped %s", v3_text(row, "stopped"));
    }
    if (n_missed > 0 && !has_calendar(row)) {
        strbuf_printf(
            &text, "; no run in the last %" PRId64 " slot%s", n_missed, n_missed == 1 ? "" : "s");
    }
    return strbuf_take_cstr(&text);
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
        _cleanup_free_ char *result = result_of(run);
        const struct quantity every = text_age(v3_int(run, "every_ms"));
        const struct quantity took = text_age(v3_int(run, "took_ms"));

        add_text(t, v3_text(run, "job"));
        add_text(t, has_calendar(run) ? v3_text(run, "on") : every.text);
        table_add_time(t, v3_uint(run, "started_ms"));
        add_text(t, v3_text(run, "host"));
        add_text(t, json_object_get(run, "took_ms") != NULL ? took.text : "");
        add_text(t, result);
        if (shows_next) {
            table_add_time(t, v3_uint(run, "next_ms"));
        }
    }
    table_print(t, stdout);
}

static bool may_fold(const json_t *row)
{
    const int state = names_find(job_state_names, JOB_STATES, v3_text(row, "state"));

    if (!job_row_is_of_host(row)) {
        return false;
    }
    return state == JOB_OK || state == JOB_RUNNING || state == JOB_SCHEDULED;
}

/* The healthy hosts of a job share a row if their results are equal. The caller's. */
static json_t *fold_hosts(const json_t *rows)
{
    json_auto_t *shared_rows = json_object();
    json_t *folded = json_array();

    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        _cleanup_free_ char *result = result_of(row);
        _cleanup_free_ char *kind =
            xasprintf("%s/%s/%s", v3_text(row, "job"), v3_text(row, "on"), result);
        json_t *shared = json_object_get(shared_rows, kind);
        const int64_t n_hosts = field_count(shared, "n_hosts") + 1;

        if (!may_fold(row)) {
            (void)json_array_append(folded, row);
            continue;
        }
        if (shared == NULL) {
            shared = json_copy(row);
            (void)json_array_append_new(folded, shared);
            (void)json_object_set(shared_rows, kind, shared);
        } else {
            (void)json_object_set_new(shared, "host", json_sprintf("%" PRId64 " hosts", n_hosts));
        }
        field_set_count(shared, "n_hosts", n_hosts);
    }
    return folded;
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
    _cleanup_(job_rows_deinit) struct job_rows rows = job_rows_troubled(cli);

    if (!rows.are_well) {
        print_table(rows.all);
        hint_printf(stdout, "For the runs of a job, run: decree jobs NAME\n\n");
    }
}

static json_t *find_full_names(const struct cli *cli, const char *name)
{
    _cleanup_(job_rows_deinit) struct job_rows jobs = {0};
    json_t *names = json_array();

    (void)job_rows_read(cli, &jobs, NULL);
    v3_for_each (job, jobs.all) {
        const json_t *last = json_array_get(names, json_array_size(names) - 1);

        if (job_has_name(v3_text(job, "job"), name) &&
            !json_equal(last, json_object_get(job, "job"))) {
            (void)json_array_append(names, json_object_get(job, "job"));
        }
    }
    return names;
}

/* A job with exactly this name comes first. */
static int read_runs(
    const struct cli *cli, const char *name, struct job_rows *ret, struct err *reterr)
{
    const int r = job_rows_read_runs(cli, name, ret, reterr);
    json_auto_t *names = NULL;

    if (json_array_size(ret->all) > 0 || (r != 0 && r != V3_REFUSED)) {
        return r;
    }
    names = find_full_names(cli, name);
    if (json_array_size(names) == 1) {
        job_rows_deinit(ret);
        return job_rows_read_runs(cli, json_string_value(json_array_get(names, 0)), ret, reterr);
    }
    if (json_array_size(names) > 1) {
        _cleanup_free_ char *list = names_brief(names);

        return err_set(
            reterr, CMD_SAID_NO, "several groups have a job %s; name one of %s", name, list);
    }
    if (r != 0) {
        return r;
    }
    return err_set(reterr, CMD_SAID_NO,
        "no job has the name %s, or its decree once has never run; decree jobs lists the names, "
        "such as GROUP.NAME",
        name);
}

/* name NULL: all jobs. */
static int show_jobs(const struct cli *cli, const char *name)
{
    _cleanup_free_ char *scope =
        name != NULL ? xasprintf(JOB_KEYS "%s", name) : xstrndup(JOB_KEYS, strlen(JOB_KEYS) - 1);
    _cleanup_(job_rows_deinit) struct job_rows rows = {0};
    _cleanup_err_ struct err e = {0};
    const int r = name != NULL ? read_runs(cli, name, &rows, &e) : job_rows_read(cli, &rows, &e);

    if (r != 0) {
        return cmd_fail(lock_advise(cli, r, "read", scope, &e), &e);
    }
    if (cli->format == OUTPUT_JSON) {
        cmd_print_json(rows.all);
    } else {
        json_auto_t *shown = name != NULL ? json_incref(rows.all) : fold_hosts(rows.all);

        print_runs(shown);
        job_losses_print(rows.all);
    }
    return rows.are_well ? EXIT_DONE : EXIT_SAID_NO;
}

static int run_jobs(struct cli *cli, const struct args *args)
{
    const char *name = args->n_words == 1 ? args->words[0] : NULL;
    _cleanup_err_ struct err e = {0};

    if (!args_has(args, FLAG_RUN_NOW)) {
        return show_jobs(cli, name);
    }
    if (name == NULL) {
        return cmd_fail(err_set(&e, -EINVAL, "write: decree jobs NAME --run"), &e);
    }
    return job_start_now(cli, name);
}

/* A job may have the name "run". */
static int run_jobs_run(struct cli *cli, const struct args *args)
{
    if (args->n_words > 0) {
        return job_start_now(cli, args->words[0]);
    }
    return args_has(args, FLAG_RUN_NOW) ? job_start_now(cli, "run") : show_jobs(cli, "run");
}

const struct command cmd_jobs_run = {
    .name = "jobs run",
    .usage = "[NAME]",
    .summary = "run a job now, as decree jobs NAME --run does",
    .flags = {FLAG(RUN_NOW)},
    .run = run_jobs_run,
};

const struct command cmd_jobs = {
    .name = "jobs",
    .usage = "[NAME]",
    .summary = "show the last and next run of each job, or 20 runs of a job",
    .details = "Exits with 1 if the last run of a job has failed or is lost, or if a run has not\n"
               "begun a minute after its due time. A job with --every may miss four slots; see\n"
               "decree once --max-missed. A joined host sees the jobs of its groups.\n"
               "NAME needs no group if only one group has such a job.\n"
               "With hosts = all, a job has a row for each host in trouble, and NAME shows five\n"
               "runs of each host.\n"
               "--run needs root on a host of the group. It waits for the job's lock, shows the\n"
               "output, and exits with the code of the run. The next due time stays.\n"
               "On any other machine, it prints the command for ssh.\n",
    .flags = {FLAG(RUN_NOW)},
    .run = run_jobs,
};
