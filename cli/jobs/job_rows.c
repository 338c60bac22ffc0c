/* A row is the record of a run, with the name and the status of its job. A job with hosts = all has
 * rows for each host. */
#include "job_rows.h"

#include "clock.h"
#include "escape.h"
#include "job_host.h"
#include "joined_host.h"
#include "lock.h"
#include "selection.h"

enum listing { LIST_JOBS, LIST_TROUBLED_JOBS, LIST_RUNS };

struct job {
    char *name; /* owned; with escapes */
    struct job_schedule schedule;
    json_t *runs;     /* owned; or NULL */
    int64_t holder;   /* the lowest create revision in its queue, or 0 */
    json_t *host_kvs; /* owned: its keys below JOB_HOSTS */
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
    json_auto_t *groups = r == V3_REFUSED ? joined_host_groups(cli) : NULL;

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
static bool add_key(struct job *job, json_t *kv)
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
    if (job_host_of_key(rest).len > 0) {
        (void)json_array_append(job->host_kvs, kv);
    } else if (bytes_is(rest, JOB_NEXT)) {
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
    job_set_losses(row, job->runs);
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

/* Returns whether the job is well on this host. */
static bool list_record(json_t *rows, const char *name, const struct job_host *record,
    const char *host, enum listing listing)
{
    _cleanup_free_ char *own_name = xstrdup(name);
    const struct job job = {own_name, record->schedule, record->runs, .holder = record->holder};
    const size_t first = json_array_size(rows);
    const bool is_well = list_job(rows, &job, listing);

    for (size_t i = first; i < json_array_size(rows); i++) {
        (void)json_object_update_new(json_array_get(rows, i),
            json_pack("{s:s, s:s, s:s}", "hosts", "all", "host", host, "agent", host));
    }
    return is_well;
}

static bool list_host(json_t *rows, const char *name, const json_t *kv, enum listing listing)
{
    _cleanup_free_ char *key_memory = NULL, *value_memory = NULL, *host = NULL;
    _cleanup_(job_host_deinit) struct job_host record =
        job_host_parse(v3_bytes(kv, "value", &value_memory));
    struct bytes rest;

    (void)job_key_split(v3_bytes(kv, "key", &key_memory), &rest);
    host = text_escaped(job_host_of_key(rest));
    return list_record(rows, name, &record, host, listing);
}

void job_rows_add_host(
    json_t *rows, const char *name, const struct job_host *record, const char *host)
{
    (void)list_record(rows, name, record, host, LIST_RUNS);
}

/* Returns whether all jobs are well. */
static bool list_jobs(json_t *rows, const json_t *kvs, enum listing listing)
{
    bool are_well = true;

    for (size_t i = 0; i < json_array_size(kvs);) {
        struct job job = {.host_kvs = json_array()};

        while (i < json_array_size(kvs) && add_key(&job, json_array_get(kvs, i))) {
            i++;
        }
        v3_for_each (kv, job.host_kvs) {
            are_well = list_host(rows, job.name, kv, listing) && are_well;
        }
        if (json_array_size(job.host_kvs) == 0 || job.schedule.mode == JOB_MODE_ACTIVE) {
            are_well = list_job(rows, &job, listing) && are_well;
        }
        json_decref(job.host_kvs);
        free(job.name);
        json_decref(job.runs);
    }
    return are_well;
}

bool job_row_is_of_host(const json_t *row)
{
    return json_object_get(row, "hosts") != NULL;
}

void job_rows_deinit(struct job_rows *rows)
{
    json_decref(TAKE_PTR(rows->all));
}

static struct job_rows rows_of(const json_t *kvs, enum listing listing)
{
    json_t *all = json_array();

    return (struct job_rows){all, list_jobs(all, kvs, listing)};
}

int job_rows_read(const struct cli *cli, struct job_rows *ret, struct err *reterr)
{
    json_auto_t *kvs = json_array();
    const int r = read_all(cli, kvs, reterr);

    *ret = rows_of(kvs, LIST_JOBS);
    return r;
}

struct job_rows job_rows_troubled(const struct cli *cli)
{
    json_auto_t *kvs = json_array();

    return rows_of(read_all(cli, kvs, NULL) == 0 ? kvs : NULL, LIST_TROUBLED_JOBS);
}

int job_rows_read_runs(
    const struct cli *cli, const char *name, struct job_rows *ret, struct err *reterr)
{
    _cleanup_free_ char *prefix = xasprintf(JOB_KEYS "%s/", name);
    json_auto_t *kvs = json_array();
    const int r = read_prefix(cli, prefix, kvs, reterr);

    *ret = rows_of(kvs, LIST_RUNS);
    return r;
}
