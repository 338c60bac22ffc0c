/* A condition in a service file can remove a job from some hosts only, and no host knows whether
 * other hosts still have the job's timer. So a host suspends the schedule when it loses its timer,
 * and any host with a timer activates it again at its next review. A suspension takes effect only
 * after SUSPEND_DELAY_MS, when all hosts have had a review. */
#include "job_schedule.h"

#include <stdio.h>

enum {
    SUSPEND_DELAY_MS = JOB_REVIEW_MS * 3 / 2,
    /* A schedule from further in the future was written with a wrong clock. */
    FUTURE_MS = 60 * 60 * 1000,
};

static const char *const mode_names[JOB_MODES] = {"", "active", "suspended", "removed"};

struct job_schedule job_schedule_of_json(const json_t *json)
{
    _cleanup_arena_ struct arena memory = {0};
    const int mode = names_find(mode_names, JOB_MODES, field_text(&memory, json, "mode"));
    const char *on = field_text(&memory, json, "on");
    struct job_schedule s;

    if (mode <= JOB_MODE_NONE || strlen(on) >= JOB_CALENDAR_SIZE) {
        return (struct job_schedule){0};
    }
    s = job_schedule_begin(on, field_count(json, "since_ms"), field_count(json, "next_ms"));
    s.mode = (enum job_mode)mode;
    s.written_ms = field_count(json, "written_ms");
    return s;
}

struct job_schedule job_schedule_parse(struct bytes text)
{
    json_auto_t *json = json_of_text(text);

    return job_schedule_of_json(json);
}

json_t *job_schedule_json(const struct job_schedule *s)
{
    json_t *json = json_object();

    field_set_text(json, "mode", mode_names[s->mode]);
    field_set_text(json, "on", s->on);
    field_set_count(json, "next_ms", s->next_ms);
    field_set_count(json, "since_ms", s->since_ms);
    field_set_count(json, "written_ms", s->written_ms);
    return json;
}

char *job_schedule_format(const struct job_schedule *s)
{
    return json_take_text(job_schedule_json(s));
}

struct job_schedule job_schedule_begin(const char *on, int64_t now_ms, int64_t next_ms)
{
    struct job_schedule s = {
        .mode = JOB_MODE_ACTIVE, .next_ms = next_ms, .since_ms = now_ms, .written_ms = now_ms};

    (void)snprintf(s.on, sizeof(s.on), "%s", on);
    return s;
}

static bool has_come(const struct job_schedule *s, int64_t now_ms)
{
    /* A schedule from a wrong clock must not stop the job for years. */
    if (s->written_ms - now_ms > FUTURE_MS) {
        return true;
    }
    return s->next_ms != 0 && now_ms >= s->next_ms;
}

bool job_schedule_is_due(const struct job_schedule *s, const json_t *run, int64_t now_ms)
{
    if (s->mode != JOB_MODE_ACTIVE && now_ms - s->written_ms > SUSPEND_DELAY_MS) {
        return false;
    }
    if (has_come(s, now_ms)) {
        return true;
    }
    if (run == NULL || field_count(run, "started_ms") < s->since_ms) {
        return false;
    }
    return json_object_get(run, "exit_code") == NULL;
}

void job_schedule_advance(struct job_schedule *s, int64_t now_ms, int64_t next_ms)
{
    /* A host may repeat a lost run while its own clock is still before the due time. It must not
     * move the due time back. */
    if (!has_come(s, now_ms)) {
        return;
    }
    s->next_ms = next_ms;
    s->since_ms = MIN(s->since_ms, now_ms);
    if (s->mode == JOB_MODE_ACTIVE) {
        s->written_ms = now_ms;
    }
}

static enum job_review review_active(const struct job_schedule *s, const struct job_timer *timer)
{
    const bool is_active = s->mode == JOB_MODE_ACTIVE;
    const bool has_same_calendar = strcmp(s->on, timer->on) == 0;

    if (is_active) {
        return timer->is_changed && !has_same_calendar ? JOB_BEGIN : JOB_KEEP;
    }
    return timer->is_changed || !has_same_calendar ? JOB_BEGIN : JOB_SET_MODE;
}

enum job_review job_schedule_review(const struct job_schedule *s, const struct job_timer *timer)
{
    if (timer->mode == JOB_MODE_ACTIVE && s->mode == JOB_MODE_NONE) {
        return JOB_BEGIN;
    }
    if (!timer->is_settled) {
        return JOB_KEEP;
    }
    if (timer->mode == JOB_MODE_ACTIVE) {
        return review_active(s, timer);
    }
    if (!timer->is_changed || s->mode == timer->mode) {
        return JOB_KEEP;
    }
    if (s->mode == JOB_MODE_ACTIVE && !timer->was_active) {
        return JOB_KEEP;
    }
    return JOB_SET_MODE;
}
