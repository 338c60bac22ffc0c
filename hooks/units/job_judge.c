/* A version has broken a job if its latest run has failed with all new files, and if the job had
 * not failed before the swap. A run between the swap and the last reload sees a mixture, and proves
 * nothing. Failures that a version has caused do not count as earlier failures, or its next apply
 * would pass.
 *
 * NOTE_JOBS has both times in its first line, and then the units. */
#include "job_judge.h"

#include <inttypes.h>
#include <stdio.h>

#include "clock.h"
#include "job_results.h"
#include "unit_plan.h"

static void add_if_job(struct unit u, struct str_list *jobs)
{
    if (unit_name_is(u.name, ".service") && !unit_is_masked(u) && unit_is_job(u)) {
        str_list_put(jobs, u.name);
    }
}

static struct str_list owned_jobs(sd_bus *bus, const struct str_list *paths)
{
    struct str_list jobs = {0};

    for (size_t i = 0; i < paths->n; i++) {
        _cleanup_str_list_ struct str_list units = unit_plan_units_of(bus, paths->items[i]);

        for (size_t k = 0; k < units.n; k++) {
            add_if_job((struct unit){bus, units.items[k]}, &jobs);
        }
    }
    return jobs;
}

static void print_remark(const char *unit)
{
    (void)fprintf(stderr, "the job %s has had no successful run with the new files\n", unit);
}

static bool is_part_of_job(struct unit u, const struct unit_tasks *tasks)
{
    _cleanup_free_ char *timer = NULL;

    if (!unit_name_is(u.name, ".service")) {
        return unit_name_is(u.name, ".timer");
    }
    /* systemd no longer knows a removed job. */
    timer = xasprintf("%.*s.timer", (int)(strlen(u.name) - strlen(".service")), u.name);
    return unit_is_job(u) || unit_tasks_find(tasks, timer) != NULL;
}

/* Any job may read a file of its service, or use its daemons. */
static bool concerns_all_jobs(sd_bus *bus, const struct unit_tasks *tasks, struct job_change change)
{
    for (size_t i = 0; i < tasks->n; i++) {
        if (!is_part_of_job((struct unit){bus, tasks->list[i].unit}, tasks)) {
            return true;
        }
    }
    return change.has_other_files;
}

static void add_job_of_timer(struct unit timer, struct str_list *jobs)
{
    _cleanup_str_list_ struct str_list units = unit_texts(timer, OF_UNIT, "Triggers");

    for (size_t i = 0; i < units.n; i++) {
        add_if_job((struct unit){timer.bus, units.items[i]}, jobs);
    }
}

void job_judge_begin(const struct unit_host *h, const struct str_list *paths,
    const struct unit_tasks *tasks, struct job_change change)
{
    _cleanup_free_ char *times =
        xasprintf("%" PRId64 " %" PRIu64, change.began_ms, clock_wall_ms());
    _cleanup_str_list_ struct str_list jobs = {0}, edited = {0}, note = {0};

    if (concerns_all_jobs(h->bus, tasks, change)) {
        jobs = owned_jobs(h->bus, paths);
    }
    for (size_t i = 0; i < tasks->n; i++) {
        const struct unit u = {h->bus, tasks->list[i].unit};

        if (unit_name_is(u.name, ".timer")) {
            add_job_of_timer(u, &jobs);
        } else if (tasks->list[i].run == RUN_NAME) {
            add_if_job(u, &edited);
        }
    }
    str_list_put_all(&jobs, &edited);
    if (jobs.n == 0) {
        unit_note_remove(h->state_fd, NOTE_JOBS, h->service);
        return;
    }
    for (size_t i = 0; i < jobs.n; i++) {
        const struct job_results before =
            job_results_read(h->state_fd, (struct unit){h->bus, jobs.items[i]});
        const bool has_run = before.good_ms != 0 || before.failed_ms != 0;

        /* A job that has never run is no less proven after a change of other files. */
        if ((change.has_other_files && has_run) || str_list_has(&edited, jobs.items[i])) {
            print_remark(jobs.items[i]);
        }
    }
    str_list_put(&note, times);
    str_list_put_all(&note, &jobs);
    (void)unit_note_save(h->state_fd, NOTE_JOBS, h->service, &note);
}

/* A time in the future comes from a clock that has been corrected since. */
static bool is_since(int64_t time_ms, int64_t since_ms)
{
    return time_ms >= since_ms && time_ms <= (int64_t)clock_wall_ms();
}

static bool has_latest_run_failed(struct job_results r, int64_t since_ms)
{
    return is_since(r.failed_ms, since_ms) && !is_since(r.good_ms, r.failed_ms + 1);
}

void job_judge_runs(const struct unit_host *h)
{
    _cleanup_str_list_ struct str_list note = unit_note_load(h->state_fd, NOTE_JOBS, h->service);
    _cleanup_str_list_ struct str_list proven = {0};
    char *rest = NULL;
    const int64_t began_ms = strtoll(note.n > 0 ? note.items[0] : "", &rest, 10);
    const int64_t ready_ms = strtoll(rest, NULL, 10);

    for (size_t i = 1; i < note.n; i++) {
        const char *unit = note.items[i];
        const struct job_results r = job_results_read(h->state_fd, (struct unit){h->bus, unit});

        if (has_latest_run_failed(r, ready_ms) && r.failing_since_ms >= began_ms) {
            job_results_blame_version(h->state_fd, unit);
            (void)fprintf(stderr,
                "the job %s has failed with the new files" MANAGER_FAILED_UNIT_TEXT "%s", unit,
                unit);
            _exit(1);
        }
        if (is_since(r.good_ms, ready_ms)) {
            str_list_put(&proven, unit);
        }
    }
    for (size_t i = 0; i < proven.n; i++) {
        print_remark(proven.items[i]);
    }
}

void job_judge_look(const struct unit_host *h, const struct str_list *paths)
{
    _cleanup_str_list_ struct str_list jobs = owned_jobs(h->bus, paths);

    for (size_t i = 0; i < jobs.n; i++) {
        (void)job_results_read(h->state_fd, (struct unit){h->bus, jobs.items[i]});
    }
}
