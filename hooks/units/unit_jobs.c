/* The jobs of a step are queued together, so that systemd orders them. */
#include "unit_jobs.h"

#include <errno.h>
#include <stdio.h>
#include <uv.h>

#include "timer_guard.h"
#include "unit_file.h"

#define STOP_TIMEOUT_US (UINT64_C(100) * 1000 * 1000) /* systemd's default is 90 s */

enum { SOCKET_TRIES = 5, MISSING_UNIT_MS = 10 * 1000, POLL_MS = 200 };

/* Another service may be about to install a required unit, perhaps after a slow stop. */
static bool may_still_come(const struct unit_host *h, uint64_t waited_ms)
{
    _cleanup_str_list_ struct str_list interrupted = unit_notes_of_others(h->state_fd, h->service);

    return waited_ms < (interrupted.n > 0 ? STOP_TIMEOUT_US / 1000 : MISSING_UNIT_MS);
}

static void run_jobs(const struct unit_host *h, struct unit_request *jobs, size_t n)
{
    _cleanup_err_ struct err e = {0};
    int rc = unit_run_jobs(h->bus, jobs, n, UINT64_MAX, &e);

    for (uint64_t ms = 0; rc == -ENOENT; ms += POLL_MS) {
        const bool is_last = !may_still_come(h, ms);

        uv_sleep(POLL_MS);
        rc = unit_run_jobs(h->bus, jobs, n, UINT64_MAX, &e);
        if (is_last) {
            break;
        }
    }
    if (rc < 0) {
        (void)fputs(e.text, stderr);
        _exit(1);
    }
}

/* A job which another job has replaced is left to the judge. */
static bool has_failed(const struct unit_request *job)
{
    return strcmp(job->result, "done") != 0 && strcmp(job->result, "canceled") != 0;
}

static void expect_success(const struct unit_host *h, const struct unit_request *jobs, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (has_failed(&jobs[i])) {
            unit_fail((struct unit){h->bus, jobs[i].unit},
                xasprintf("the job ended as '%s'", jobs[i].result));
        }
    }
}

void unit_jobs_stop(const struct unit_host *h, const struct str_list *units)
{
    _cleanup_free_ struct unit_request *jobs = NULL;
    size_t n = 0;

    for (size_t i = 0; i < units->n; i++) {
        if (!unit_has((struct unit){h->bus, units->items[i]}, OF_UNIT, "ActiveState", "inactive")) {
            LIST_ADD(jobs, n) = (struct unit_request){units->items[i], .method = "StopUnit"};
        }
    }
    (void)unit_run_jobs(h->bus, jobs, n, STOP_TIMEOUT_US, NULL);
}

/* ---- starting ---- */

static bool can_start(struct unit u)
{
    return !unit_is_masked(u) && !unit_is_missing(u) && !unit_is_job(u);
}

/* A repetition only starts the unit: a drop-in of the agent's own unit must restart it once. */
static struct unit_request begin_task(const struct unit_host *h, struct unit_task *t)
{
    const struct unit_request job = {
        t->unit, .method = t->run == RUN_RESTART ? "RestartUnit" : "StartUnit"};

    if (unit_name_is(t->unit, ".timer")) {
        timer_guard_stamp(t->unit);
    }
    unit_reset_failed((struct unit){h->bus, t->unit});
    t->run = RUN_START;
    t->active_since_us = MAX(t->active_since_us, (uint64_t)1);
    return job;
}

static bool is_any_running(const struct unit_host *h, const struct str_list *units)
{
    for (size_t i = 0; i < units->n; i++) {
        if (!unit_is_stopped((struct unit){h->bus, units->items[i]})) {
            return true;
        }
    }
    return false;
}

/* Then systemd restarts the service too, and keeps all its dependents. */
static bool passes_restart_on(struct unit socket, const struct str_list *services)
{
    _cleanup_str_list_ struct str_list requirers = unit_texts(socket, OF_UNIT, "RequiredBy");

    return unit_is_active(socket) && services->n == 1 &&
        str_list_has(&requirers, services->items[0]);
}

/* systemd starts no socket whose service runs, and a client may start that service at any time. */
static void start_socket(
    const struct unit_host *h, struct unit_tasks *tasks, struct unit_request job)
{
    const struct unit u = {h->bus, job.unit};
    _cleanup_str_list_ struct str_list services = unit_services_of_socket(u);

    for (size_t i = 0; i < services.n; i++) {
        if (!unit_is_stopped((struct unit){h->bus, services.items[i]})) {
            unit_tasks_get(tasks, services.items[i])->run = RUN_START;
        }
    }
    (void)unit_tasks_save(h->state_fd, h->service, tasks);
    for (int i = 0; i < SOCKET_TRIES; i++) {
        if (!passes_restart_on(u, &services)) {
            unit_jobs_stop(h, &services);
        }
        job.job = 0;
        run_jobs(h, &job, 1);
        if (strcmp(job.result, "done") == 0 || !is_any_running(h, &services)) {
            break;
        }
    }
    expect_success(h, &job, 1);
}

static void start_sockets(const struct unit_host *h, struct unit_tasks *tasks)
{
    for (size_t i = 0; i < tasks->n; i++) {
        struct unit_task *t = &tasks->list[i];
        const struct unit u = {h->bus, t->unit};

        if (!unit_name_is(u.name, ".socket") || !can_start(u)) {
            continue;
        }
        if (t->run == RUN_RESTART || (t->run == RUN_START && !unit_is_active(u))) {
            start_socket(h, tasks, begin_task(h, t));
        }
    }
}

/* A dependent may also need a unit that a later command brings back, so only the judge insists. */
void unit_jobs_start(const struct unit_host *h, struct unit_tasks *tasks, bool is_rollback)
{
    _cleanup_str_list_ struct str_list failed = {0};
    _cleanup_free_ struct unit_request *jobs = NULL;
    size_t n = 0;

    start_sockets(h, tasks);
    for (struct unit_task *t = tasks->list; t < tasks->list + tasks->n; t++) {
        if (unit_task_starts(t) && !can_start((struct unit){h->bus, t->unit})) {
            t->run = RUN_NAME;
        } else if (unit_task_starts(t)) {
            LIST_ADD(jobs, n) = begin_task(h, t);
        }
    }
    (void)unit_tasks_save(h->state_fd, h->service, tasks);
    run_jobs(h, jobs, n);
    if (!is_rollback) {
        expect_success(h, jobs, n);
    }
    failed = unit_jobs_resume(h, NOTE_INTERRUPTED);
    expect_success(h, jobs, n);
}

struct str_list unit_jobs_resume(const struct unit_host *h, enum unit_note kind)
{
    struct str_list failed = {0};
    _cleanup_str_list_ struct str_list units = unit_note_load(h->state_fd, kind, h->service);
    _cleanup_free_ struct unit_request *jobs = NULL;
    size_t n = 0;

    for (size_t i = 0; i < units.n; i++) {
        const struct unit u = {h->bus, units.items[i]};
        const bool runs = !unit_is_busy(u) && unit_is_active(u);

        if (!runs && can_start(u) && !unit_is_oneshot(u) && !unit_stays_stopped(h, u.name)) {
            unit_reset_failed(u);
            LIST_ADD(jobs, n) = (struct unit_request){u.name, .method = "StartUnit"};
        }
    }
    (void)unit_run_jobs(h->bus, jobs, n, UINT64_MAX, NULL);
    for (size_t i = 0; i < n; i++) {
        if (has_failed(&jobs[i])) {
            str_list_put(&failed, jobs[i].unit);
        }
    }
    return failed;
}
