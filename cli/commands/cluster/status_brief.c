/* In an incident, a person needs each trouble and its age. So a row has only the
 * facts, and each piece of advice follows once. */
#include "status_brief.h"

#include <inttypes.h>

#include "clock.h"
#include "fleet_keys.h"
#include "hint.h"
#include "hosts_table.h"
#include "job_rows.h"
#include "table.h"

static bool take_end_of_life(void *ret_ms, json_t *record)
{
    if (json_object_get(record, "old_value") != NULL && json_object_get(record, "value") == NULL) {
        *(int64_t *)ret_ms = v3_int(record, "time_ms");
    }
    return false;
}

/* A silent host has reported nothing, but the audit log has the end of its sign of life. */
static int64_t find_start_of_silence(struct rpc *rpc, const char *host)
{
    _cleanup_free_ char *key = xasprintf(FLEET_ALIVE "%s", host);
    json_auto_t *request = v3_keys(bytes_str(key), (struct bytes){0});
    int64_t since_ms = 0;

    (void)log_walk(rpc, request,
        &(struct log_walk){
            .path = "/journal/log", .limit = 1, .visit = take_end_of_life, .data = &since_ms},
        NULL);
    return since_ms;
}

static void add_row(struct table *t, const char *name, int64_t since_ms, const char *trouble)
{
    table_addf(t, "%s", name);
    table_addf(t, "%s",
        since_ms != 0 ? text_age(MAX((int64_t)clock_wall_ms() - since_ms, INT64_C(0))).text : "-");
    table_addf(t, "%s", trouble);
}

/* The agent's sentence on an edit goes on with advice. The caller's. */
static char *without_remedy(const char *trouble)
{
    const struct bytes text = bytes_str(trouble);

    return xstrndup(trouble,
        MIN(bytes_find(text, BYTES_LITERAL(". "), 0), bytes_find(text, BYTES_LITERAL("; "), 0)));
}

static void add_host(struct table *t, struct rpc *rpc, const struct host_row *row)
{
    _cleanup_free_ char *text = NULL;

    if (row->state == HOST_SILENT && !row->rejects_ca) {
        add_row(t, row->name, find_start_of_silence(rpc, row->name), "offline");
    } else if (row->state == HOST_PAUSED || row->trouble == NULL) {
        text = xasprintf("%s: %s", host_state_names[row->state], row->reason);
        add_row(t, row->name, 0, text);
    } else if (row->state == HOST_EDITED) {
        text = without_remedy(row->trouble);
        add_row(t, row->name, row->since_ms, text);
    } else {
        add_row(t, row->name, row->since_ms, row->trouble);
    }
}

static void add_job(struct table *t, const json_t *run)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    strbuf_printf(&text, "job %s", v3_bool(run, "overlong") ? "overlong" : v3_text(run, "state"));
    if (v3_text(run, "host")[0] != '\0') {
        strbuf_printf(&text, " on %s", v3_text(run, "host"));
    }
    if (v3_int(run, "exit_code") != 0) {
        strbuf_printf(&text, ", with exit code %" PRId64, v3_int(run, "exit_code"));
    }
    add_row(t, v3_text(run, "job"), v3_int(run, "started_ms"), strbuf_cstr(&text));
}

static void advise(const struct host_rows *all, bool has_troubled_jobs)
{
    if (all->counts[HOST_EDITED] > 0) {
        hint_printf(
            stdout, "To see an edit: decree plan --diff HOST. To undo it: decree apply --repair\n");
    }
    if (all->counts[HOST_SILENT] > 0) {
        hint_printf(
            stdout, "Start the agent of an offline host, or run: decree hosts forget HOST\n");
    }
    if (has_troubled_jobs) {
        hint_printf(stdout, "For the output of a job, run: decree why JOB\n");
    }
}

void status_brief_print(const struct cli *cli, const struct host_rows *all, size_t n)
{
    _cleanup_(job_rows_deinit) struct job_rows jobs = job_rows_troubled(cli);
    _cleanup_table_ struct table *t = table_new("HOST OR JOB|SINCE|TROUBLE");

    for (size_t i = 0; i < n; i++) {
        add_host(t, cli->rpc, &all->rows[i]);
    }
    v3_for_each (run, jobs.all) {
        add_job(t, run);
    }
    if (n + json_array_size(jobs.all) > 0) {
        table_print(t, stdout);
        (void)putchar('\n');
    }
    hosts_table_print_sums(all);
    advise(all, json_array_size(jobs.all) > 0);
}
