/* A job with a timer is active. Without a timer it is suspended while a service has its section,
 * and else removed. The files decide, since they outlive the agent, and since a refused version
 * leaves the previous timer in place. A timer with hosts = all does not count: it never serves the
 * shared schedule. */
#include "host_jobs.h"

#include <glob.h>

#include "job_unit.h"
#include "service_job.h"

static struct job_timer *timer_of(struct host_jobs *jobs, const char *name)
{
    for (size_t i = 0; i < jobs->n; i++) {
        if (strcmp(jobs->all[i].name, name) == 0) {
            return &jobs->all[i].timer;
        }
    }
    LIST_ADD(jobs->all, jobs->n) = (struct host_job){.name = xstrdup(name)};
    return &jobs->all[jobs->n - 1].timer;
}

static bool is_settled(const struct service_entry *e)
{
    const struct service_line line = runner_status(e->runner);

    if (e->feed->is_in_tryout || service_set_awaits_version(e) != NULL) {
        return false;
    }
    return line.is_settled && !line.is_stale && line.state != SERVICE_PAUSED;
}

static void find_sections(const struct service_entry *e, struct host_jobs *found)
{
    const struct service *s = e->feed->s;

    for (const struct service_file *f = s->files; f < s->files + s->n_files; f++) {
        if (service_job_is_timer(f)) {
            *timer_of(found, f->job->name) =
                (struct job_timer){.mode = JOB_MODE_SUSPENDED, .is_settled = is_settled(e)};
        }
    }
}

static void find_timers(struct host_jobs *found)
{
    glob_t paths = {0};

    (void)glob(UNIT_FILE_DIRECTORY "*" SERVICE_JOB_TIMER, 0, NULL, &paths);
    for (size_t i = 0; i < paths.gl_pathc; i++) {
        _cleanup_strbuf_ struct strbuf text = {0};
        _cleanup_free_ char *name = NULL, *on = NULL, *hosts = NULL;

        (void)file_read(paths.gl_pathv[i], SERVICE_TEXT_MAX, &text, NULL);
        name = job_unit_find(strbuf_bytes(&text), JOB_LINE_NAME);
        on = job_unit_find_calendar(strbuf_bytes(&text));
        hosts = job_unit_find(strbuf_bytes(&text), JOB_LINE_HOSTS);
        if (name != NULL && on != NULL && hosts == NULL) {
            struct job_timer *timer = timer_of(found, name);

            timer->mode = JOB_MODE_ACTIVE;
            (void)snprintf(timer->on, sizeof(timer->on), "%s", on);
        }
    }
    globfree(&paths);
}

static void update(struct host_job *job, struct job_timer now)
{
    const bool differs = now.mode != job->timer.mode || strcmp(now.on, job->timer.on) != 0;
    const bool has_settled = now.is_settled && !job->timer.is_settled;

    now.is_changed = job->timer.is_changed || differs;
    now.was_active = job->timer.was_active || now.mode == JOB_MODE_ACTIVE;
    job->timer = now;
    if (differs || (now.is_changed && has_settled)) {
        job->review_at_ms = 0;
    }
}

void host_jobs_scan(struct host_jobs *jobs, const struct service_set *set)
{
    static const struct job_timer removed = {.mode = JOB_MODE_REMOVED, .is_settled = true};
    _cleanup_(host_jobs_deinit) struct host_jobs found = {0};
    size_t n_kept = 0;

    service_set_for_each (e, set) {
        find_sections(e, &found);
    }
    find_timers(&found);
    for (size_t i = 0; i < found.n; i++) {
        (void)timer_of(jobs, found.all[i].name);
    }
    for (size_t i = 0; i < jobs->n; i++) {
        struct host_job *job = &jobs->all[i];
        const struct job_timer *now = timer_of(&found, job->name);

        update(job, now->mode != JOB_MODE_NONE ? *now : removed);
        if (job->timer.mode == JOB_MODE_REMOVED && !job->timer.is_changed) {
            free(job->name);
        } else {
            jobs->all[n_kept++] = *job;
        }
    }
    jobs->n = n_kept;
}

void host_job_note_review(struct host_job *job)
{
    if (job->timer.is_settled) {
        job->timer.is_changed = false;
        job->timer.was_active = job->timer.mode == JOB_MODE_ACTIVE;
    }
}

void host_jobs_deinit(struct host_jobs *jobs)
{
    for (size_t i = 0; i < jobs->n; i++) {
        free(jobs->all[i].name);
    }
    free(jobs->all);
}
