/* The unit of a section [job] obeys the stored schedule: its host may have missed a version. Any
 * other call brings its own calendar, which then counts from the newest run. */
#include "once_calendar.h"

#include <errno.h>

#include "calendar.h"
#include "table.h"

enum {
    PERIOD_MS_MIN = 10 * 1000, /* a slow answer of a member must not look like a wrong clock */
    DAY_MS = 24 * 60 * 60 * 1000,
};
static_assert((int)CALENDAR_BYTES_MAX < (int)JOB_CALENDAR_SIZE, "a schedule holds any calendar");

/* A day, if no later time is known. */
static int64_t time_between(int64_t from_ms, int64_t to_ms)
{
    return to_ms > from_ms ? to_ms - from_ms : DAY_MS;
}

int once_calendar_init(struct once_calendar *c, const char *on, int64_t now_ms, struct err *reterr)
{
    int64_t first_ms = 0, second_ms = 0;

    if (on != NULL && calendar_clean(bytes_str(on), &c->on, reterr) < 0) {
        return -EINVAL;
    }
    if (on != NULL && calendar_next(c->on, now_ms, &first_ms, reterr) < 0) {
        return -EINVAL;
    }
    if (first_ms != 0) {
        (void)calendar_next(c->on, first_ms, &second_ms, NULL);
    }
    c->wait_ms = time_between(now_ms, first_ms);
    c->period_ms = MAX(time_between(first_ms, second_ms), (int64_t)PERIOD_MS_MIN);
    return 0;
}

static bool keeps_schedule(const struct once_calendar *c)
{
    if (c->schedule.mode == JOB_MODE_NONE) {
        return false;
    }
    if (c->obeys || c->schedule.mode == JOB_MODE_SUSPENDED) {
        return true;
    }
    return c->schedule.mode == JOB_MODE_ACTIVE && strcmp(c->schedule.on, c->on) == 0;
}

int once_calendar_read(struct once_calendar *c, struct bytes stored, const json_t *run,
    int64_t now_ms, struct err *reterr)
{
    const int64_t started_ms = field_count(run, "started_ms");
    int64_t next_ms = 0;
    int r;

    c->schedule = job_schedule_parse(stored);
    if (keeps_schedule(c)) {
        return 0;
    }
    if (c->on == NULL) {
        return err_set(reterr, -EINVAL, "this job has no calendar; add --on or --every");
    }
    r = calendar_next(c->on, started_ms, &next_ms, reterr);
    if (r < 0) {
        return r;
    }
    if (run == NULL && r == 0 && next_ms == 0) {
        return err_set(reterr, -EINVAL, "--on: the time '%s' never comes", c->on);
    }
    c->schedule = job_schedule_begin(c->on, started_ms, r == CALENDAR_FROM_NOW ? now_ms : next_ms);
    return 0;
}

int once_calendar_start(struct once_calendar *c, json_t *run, struct err *reterr)
{
    const int64_t now_ms = field_count(run, "started_ms");
    int64_t next_ms = 0;

    /* A job without any timer so far has no calendar. */
    if (c->schedule.on[0] != '\0' && calendar_next(c->schedule.on, now_ms, &next_ms, reterr) < 0) {
        return -EINVAL;
    }
    job_schedule_advance(&c->schedule, now_ms, next_ms);
    /* The slot of this run lasts until the next due time, so no slot counts as missed. */
    (void)json_object_update_new(run,
        json_pack("{s:s, s:I, s:I, s:i}", "on", c->schedule.on, "slot_ms", (json_int_t)now_ms,
            "every_ms", (json_int_t)time_between(now_ms / 1000 * 1000, c->schedule.next_ms),
            "max_missed", 0));
    return 0;
}

void once_calendar_explain(const struct once_calendar *c, const char *name)
{
    const char *remedy = c->obeys ? "To run it now, use decree jobs with --run"
                                  : "To run it now, use decree once with --again";
    const struct job_schedule *s = &c->schedule;

    if (s->mode != JOB_MODE_ACTIVE) {
        text_printf(stderr, "decree: %s is suspended or removed. %s\n", name, remedy);
    } else if (s->next_ms == 0) {
        text_printf(stderr, "decree: %s is never due again. %s\n", name, remedy);
    } else {
        text_printf(stderr, "decree: %s is not due before %s. %s\n", name,
            text_time((uint64_t)s->next_ms).text, remedy);
    }
}
