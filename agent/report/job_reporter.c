/* Reviews a single job at a time:
 *
 *     read the schedule -> ask a member for the time -> ask systemd for the due time -> write
 *
 * Most reviews end after the read. A write fails if the schedule has changed meanwhile. The time
 * comes from a member, since a single host with a wrong clock would move the run for all hosts. */
#include "job_reporter.h"

#include "backoff.h"
#include "calendar.h"
#include "clock.h"
#include "grpc.h"
#include "host_jobs.h"
#include "job_record.h"
#include "log.h"

enum { COLLECT_MS = 10 }; /* a thousand services may change together */

static const struct backoff retry = {500, JOB_REVIEW_MS / 4};
static const struct backoff interval = {JOB_REVIEW_MS, JOB_REVIEW_MS};

struct job_reporter {
    const struct service_set *set;
    struct host_jobs jobs;
    uv_timer_t timer;
    unsigned n_failures;
    bool is_freed;

    /* Of the running review. */
    struct host_job *job; /* NULL between reviews */
    char *key;            /* owned */
    struct job_schedule schedule;
    int64_t revision;
    struct v3_request *call; /* NULL while `work` runs */
    uv_work_t work;
    struct err error; /* of the work */
};

static void on_timer(uv_timer_t *timer);

static void end_review(struct job_reporter *r, uint64_t pause_ms)
{
    r->job->review_at_ms = clock_boot_ms() + pause_ms;
    r->job = NULL;
    r->call = NULL;
    (void)uv_timer_start(&r->timer, on_timer, 0, 0);
}

static void finish(struct job_reporter *r)
{
    r->n_failures = 0;
    host_job_note_review(r->job);
    end_review(r, backoff_ms(&interval, 1));
}

/* Ends the review after a failure. */
static bool has_failed(struct job_reporter *r, const struct v3_reply *reply)
{
    if (reply->outcome == V3_OK) {
        return false;
    }
    if (reply->grpc_code != GRPC_PERMISSION_DENIED) {
        end_review(r, backoff_ms(&retry, ++r->n_failures));
        return true;
    }
    if (r->job->timer.mode == JOB_MODE_ACTIVE) {
        log_warn("the job %s cannot run: this host needs permission to write " JOB_KEYS "%s/",
            r->job->name, r->job->name);
    }
    finish(r);
    return true;
}

static void post(struct job_reporter *r, enum v3_kind kind, const char *path, json_t *body_consume,
    v3_reply_cb done)
{
    r->call = v3_post(source_client(r->set->source), kind, path, body_consume, done, r);
}

static json_t *key_of(const struct job_reporter *r)
{
    return v3_keys(bytes_str(r->key), BYTES_LITERAL(""));
}

static void on_written(void *data, const struct v3_reply *reply)
{
    if (has_failed(data, reply)) {
        return;
    }
    if (v3_bool(reply->body, "succeeded")) {
        finish(data);
    } else {
        end_review(data, 0);
    }
}

static void write_schedule(struct job_reporter *r)
{
    _cleanup_free_ char *text = job_schedule_format(&r->schedule);

    post(r, V3_HARMLESS, "/kv/txn",
        json_pack("{s:[o], s:[o]}", "compare", v3_compare_mod(key_of(r), "EQUAL", r->revision),
            "success", v3_put_operation(bytes_str(r->key), bytes_str(text), 0)),
        on_written);
}

static void on_closed(uv_handle_t *timer)
{
    struct job_reporter *r = timer->data;

    host_jobs_deinit(&r->jobs);
    err_clear(&r->error);
    free(r->key);
    free(r);
}

static void find_due_time(uv_work_t *work)
{
    struct job_reporter *r = container_of(work, struct job_reporter, work);

    err_clear(&r->error);
    (void)calendar_next(r->schedule.on, r->schedule.since_ms, &r->schedule.next_ms, &r->error);
}

static void on_due_time(uv_work_t *work, int status _unused_)
{
    struct job_reporter *r = container_of(work, struct job_reporter, work);

    if (r->is_freed) {
        uv_close((uv_handle_t *)&r->timer, on_closed);
    } else if (r->error.text != NULL) {
        log_warn("cannot read the calendar of the job %s: %s", r->job->name, r->error.text);
        end_review(r, JOB_REVIEW_MS);
    } else {
        write_schedule(r);
    }
}

/* etcd does not tell its time. */
static void on_time(void *data, const struct v3_reply *reply)
{
    struct job_reporter *r = data;
    const int64_t told_ms = v3_int(reply->body, "time_ms");
    const int64_t now_ms = told_ms > 0 ? told_ms : (int64_t)clock_wall_ms();

    if (job_schedule_review(&r->schedule, &r->job->timer) == JOB_SET_MODE) {
        r->schedule.mode = r->job->timer.mode;
        r->schedule.written_ms = now_ms;
        write_schedule(r);
        return;
    }
    r->call = NULL;
    r->schedule = job_schedule_begin(r->job->timer.on, now_ms, 0);
    (void)uv_queue_work(r->timer.loop, &r->work, find_due_time, on_due_time);
}

static void on_schedule(void *data, const struct v3_reply *reply)
{
    struct job_reporter *r = data;
    const json_t *kv = json_array_get(json_object_get(reply->body, "kvs"), 0);
    _cleanup_free_ char *memory = NULL;

    if (has_failed(r, reply)) {
        return;
    }
    r->schedule = job_schedule_parse(v3_bytes(kv, "value", &memory));
    r->revision = v3_int(kv, "mod_revision");
    if (job_schedule_review(&r->schedule, &r->job->timer) == JOB_KEEP) {
        finish(r);
    } else {
        post(r, V3_READ, "/maintenance/status", json_object(), on_time);
    }
}

static void on_timer(uv_timer_t *timer)
{
    struct job_reporter *r = timer->data;
    const uint64_t now_ms = clock_boot_ms();
    struct host_job *first = NULL;

    host_jobs_scan(&r->jobs, r->set);
    for (size_t i = 0; i < r->jobs.n; i++) {
        if (first == NULL || r->jobs.all[i].review_at_ms < first->review_at_ms) {
            first = &r->jobs.all[i];
        }
    }
    if (first == NULL) {
        return;
    }
    if (first->review_at_ms > now_ms) {
        (void)uv_timer_start(timer, on_timer, first->review_at_ms - now_ms, 0);
        return;
    }
    r->job = first;
    free(r->key);
    r->key = xasprintf(JOB_KEYS "%s" JOB_NEXT, first->name);
    post(r, V3_READ, "/kv/range", key_of(r), on_schedule);
}

struct job_reporter *job_reporter_new(const struct service_set *set)
{
    struct job_reporter *r = xcalloc(1, sizeof(*r));

    r->set = set;
    (void)uv_timer_init(set->runners.command.loop, &r->timer);
    r->timer.data = r;
    host_jobs_scan(&r->jobs, set);
    return r;
}

void job_reporter_wake(struct job_reporter *r)
{
    const bool comes_soon =
        uv_is_active((uv_handle_t *)&r->timer) && uv_timer_get_due_in(&r->timer) <= COLLECT_MS;

    if (r->job == NULL && !comes_soon) {
        (void)uv_timer_start(&r->timer, on_timer, COLLECT_MS, 0);
    }
}

struct job_reporter *job_reporter_free(struct job_reporter *r)
{
    if (r == NULL) {
        return NULL;
    }
    r->is_freed = true;
    if (r->job == NULL || r->call != NULL) {
        v3_cancel(r->call);
        uv_close((uv_handle_t *)&r->timer, on_closed);
    }
    return NULL;
}
