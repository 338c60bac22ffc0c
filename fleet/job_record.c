/* Nothing is written when a job misses a slot, so the missed slots are computed from the time since
 * the newest run. Any host of a job may write any numbers, so the arithmetic must not overflow. */
#include "job_record.h"

const char *const job_state_names[JOB_STATES] = {
    "ok", "running", "overlong", "failed", "lost", "missed", "scheduled", "suspended", "removed"};

static bool has(const json_t *run, const char *field)
{
    return json_object_get(run, field) != NULL;
}

struct job_status job_status_of(const json_t *run, int64_t holder, int64_t now_ms)
{
    int64_t every_ms = field_count(run, "every_ms");
    int64_t passed_ms = now_ms - field_count(run, "slot_ms");
    int64_t limit = has(run, "max_missed") ? field_count(run, "max_missed") : JOB_MISSED_MAX;
    struct job_status s = {
        .exit_code = MAX(field_count(run, "exit_code"), field_count(run, "start_error")),
        .n_missed = every_ms > 0 && passed_ms > every_ms ? passed_ms / every_ms - 1 : 0};
    bool is_overdue = limit > 0 && s.n_missed >= limit;

    if (s.exit_code != 0) {
        s.state = JOB_FAILED;
    } else if (has(run, "exit_code")) {
        s.state = is_overdue ? JOB_MISSED : JOB_OK;
    } else if (holder == 0 || holder != field_count(run, "token")) {
        s.state = JOB_LOST;
    } else {
        s.state = now_ms - field_count(run, "started_ms") > every_ms ? JOB_OVERLONG : JOB_RUNNING;
    }
    s.is_well = s.state <= JOB_OVERLONG && !is_overdue;
    return s;
}

/* Returns whether the schedule still applies. A job that changes from a calendar to --every
 * leaves its schedule in the store, so a later run without "on" overrules it. */
static bool has_calendar(const struct job_schedule *schedule, const json_t *run)
{
    if (schedule->mode == JOB_MODE_NONE) {
        return false;
    }
    return has(run, "on") || field_count(run, "started_ms") <= schedule->written_ms;
}

struct job_status job_status_now(
    const struct job_schedule *schedule, const json_t *run, int64_t holder, int64_t now_ms)
{
    const bool is_overdue = schedule->next_ms != 0 && now_ms - schedule->next_ms > JOB_LATE_MS;
    struct job_status s;

    if (!has_calendar(schedule, run)) {
        return job_status_of(run, holder, now_ms);
    }
    if (schedule->mode != JOB_MODE_ACTIVE) {
        return (struct job_status){
            .state = schedule->mode == JOB_MODE_SUSPENDED ? JOB_SUSPENDED : JOB_REMOVED,
            .has_calendar = true,
            .is_well = true};
    }
    s = run != NULL ? job_status_of(run, holder, 0)
                    : (struct job_status){.state = JOB_SCHEDULED, .is_well = true};
    s.has_calendar = true;
    s.next_ms = schedule->next_ms;
    s.n_missed = is_overdue;
    if (is_overdue && s.is_well) {
        s.state = s.state == JOB_RUNNING ? JOB_OVERLONG : JOB_MISSED;
        s.is_well = false;
    }
    return s;
}

int64_t job_success_ms(const json_t *runs)
{
    int64_t newest = 0;

    for (size_t i = 0; i < json_array_size(runs); i++) {
        const json_t *run = json_array_get(runs, i);
        int64_t started_ms = field_count(run, "started_ms");

        newest = MAX(newest, field_count(run, "success_ms"));
        if (job_status_of(run, 0, 0).state == JOB_OK) {
            int64_t took_ms = MIN(field_count(run, "took_ms"), INT64_MAX - started_ms);

            newest = MAX(newest, started_ms + took_ms);
        }
    }
    return newest;
}

void job_set_losses(json_t *object, const json_t *runs)
{
    int64_t stopped_ms = 0, overran_ms = 0;

    for (size_t i = 0; i < json_array_size(runs); i++) {
        const json_t *run = json_array_get(runs, i);
        const int64_t every_ms =
            json_object_get(run, "on") != NULL ? field_count(run, "every_ms") : 0;

        stopped_ms = MAX(stopped_ms, field_count(run, "stopped_ms"));
        overran_ms = MAX(overran_ms, field_count(run, "overran_ms"));
        /* The wait for background processes ends at the next due time, and so is no overrun. */
        if (json_object_get(run, "stopped") != NULL) {
            stopped_ms = MAX(stopped_ms, field_count(run, "started_ms"));
        } else if (every_ms > 0 && field_count(run, "took_ms") > every_ms) {
            overran_ms = MAX(overran_ms, field_count(run, "started_ms"));
        }
    }
    field_set_count(object, "stopped_ms", stopped_ms);
    field_set_count(object, "overran_ms", overran_ms);
}

static bool have_same_host(const json_t *a, const json_t *b)
{
    return json_equal(json_object_get(a, "host"), json_object_get(b, "host")) != 0;
}

/* A command that cannot start is a fault of a single host. So a success on another host does not
 * end such a failure. */
int64_t job_failing_since_ms(const json_t *runs)
{
    const json_t *newest = json_array_get(runs, 0);
    int64_t since_ms = 0;
    bool has_success = false;

    for (size_t i = 0; i < json_array_size(runs); i++) {
        const json_t *run = json_array_get(runs, i);
        const enum job_state state = job_status_of(run, 0, 0).state;
        const bool is_own = have_same_host(run, newest);

        if (state == JOB_LOST || field_flag(run, "aborted")) {
            continue;
        }
        if (!is_own && (has_success || has(run, "start_error"))) {
            continue;
        }
        if (state == JOB_FAILED) {
            since_ms = field_count(run, "started_ms");
        } else if (is_own || !has(newest, "start_error")) {
            return since_ms;
        } else {
            has_success = true;
        }
    }
    return has_success ? since_ms : 0;
}

json_t *job_find_request(const json_t *runs, int64_t request)
{
    for (size_t i = 0; i < json_array_size(runs); i++) {
        if (field_count(json_array_get(runs, i), "request") == request) {
            return json_array_get(runs, i);
        }
    }
    return NULL;
}

bool job_has_name(const char *full_name, const char *name)
{
    const char *dot = strrchr(full_name, '.');

    return strcmp(full_name, name) == 0 || (dot != NULL && strcmp(dot + 1, name) == 0);
}

struct bytes job_key_split(struct bytes key, struct bytes *ret_rest)
{
    struct bytes whole = bytes_skip(key, MIN(key.len, strlen(JOB_KEYS))), rest = whole;
    struct bytes name = bytes_cut(&rest, '/');

    *ret_rest = bytes_skip(whole, name.len);
    return name;
}
