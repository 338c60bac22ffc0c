/* Runs a job with hosts = all. The disk takes the place of the store (local_job.h), and systemd
 * takes the place of the lock, since it runs a unit only once at a time. Nobody repeats a lost run.
 *
 * The call still tests the due time: systemd also fires a timer when it gets an earlier calendar.
 */
#include <errno.h>

#include "calendar.h"
#include "file.h"
#include "local_job.h"
#include "once_job.h"

static struct local_job place_of(const struct job *j)
{
    return (struct local_job){j->section.state_dir, j->name};
}

/* Takes the schedule and the runs. */
static int read_job(struct job *j, struct err *reterr)
{
    const struct job_host h = local_job_read(place_of(j), job_now_ms(j));
    struct job_schedule *s = &j->calendar.schedule;
    int r;

    json_decref(j->runs);
    j->runs = h.runs;
    *s = h.schedule;
    if (s->mode == JOB_MODE_NONE) {
        return CMD_SAID_NO;
    }
    r = calendar_next(s->on, s->since_ms, &s->next_ms, reterr);
    if (r == CALENDAR_FROM_NOW) { /* an old systemd: only the timer knows */
        s->next_ms = job_now_ms(j);
    }
    return r < 0 ? r : 0;
}

static bool is_due(const struct job *j)
{
    return job_schedule_is_due(&j->calendar.schedule, NULL, job_now_ms(j));
}

static int run_now(struct job *j, struct guard_result *ret, struct err *reterr)
{
    _cleanup_close_ _unused_ int lock_fd = local_job_hold(place_of(j));
    json_t *run = json_pack("{s:I}", "success_ms", (json_int_t)job_success_ms(j->runs));

    job_set_losses(run, j->runs);
    field_set_text(run, "host", j->section.agent);
    field_set_count(run, "token", field_count(json_array_get(j->runs, 0), "token") + 1);
    field_set_count(run, "started_ms", job_now_ms(j));
    field_set_count(run, "request", j->section.request);
    (void)json_array_insert_new(j->runs, 0, run);
    (void)json_object_del(json_array_get(j->runs, JOB_HOST_RUNS_MAX), "output");
    while (json_array_remove(j->runs, JOB_RUNS_MAX) == 0) {}
    if (once_calendar_start(&j->calendar, run, reterr) < 0) {
        return -EINVAL;
    }
    once_save_runs(j);
    return once_run(j, ret, reterr);
}

static int serve_call(struct job *j, struct guard_result *ret, struct err *reterr)
{
    const int r = read_job(j, reterr);

    if (r != 0) {
        return r;
    }
    if (job_find_request(j->runs, j->section.request) != NULL) {
        j->section.request = 0;
    }
    return j->section.request != 0 || is_due(j) ? run_now(j, ret, reterr) : CMD_SAID_NO;
}

int once_local_run(struct job *j, struct guard_result *ret, struct err *reterr)
{
    int r;

    rpc_catch_interrupts(j->lock.rpc);
    r = serve_call(j, ret, reterr);
    if (r != 0 || ret->was_asked_to_end) {
        return r;
    }
    /* If the timer fires while its unit serves a request, systemd makes no second call. */
    if (j->section.request != 0 && is_due(j)) {
        j->section.request = 0;
        r = serve_call(j, ret, reterr);
    }
    return r == CMD_SAID_NO ? 0 : r;
}
