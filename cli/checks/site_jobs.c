/* Advice on jobs that run, but probably not as their author thinks. A text that may be meant as it
 * is gets only a note: `find -name *.log` works without a shell. */
#include "site_jobs.h"

#include "argv.h"
#include "calendar.h"
#include "job_shell.h"
#include "service_job.h"
#include "services_config.h"
#include "shell_traps.h"

/* All borrowed. */
struct site_job {
    const struct service *service;
    const struct service_file *timer;
    const struct service_job *job;
};

struct site_jobs {
    struct site_job *all;
    size_t n;
};

static void site_jobs_deinit(struct site_jobs *jobs)
{
    free(jobs->all);
}

static void add_jobs(struct site_jobs *jobs, const struct service *s)
{
    for (size_t i = 0; i < s->n_files; i++) {
        if (service_job_is_timer(&s->files[i])) {
            LIST_ADD(jobs->all, jobs->n) = (struct site_job){s, &s->files[i], s->files[i].job};
        }
    }
}

static struct site_jobs list_jobs(const struct site *s)
{
    struct site_jobs jobs = {0};

    for (size_t g = 0; g < s->n_groups; g++) {
        for (size_t i = 0; i < s->groups[g].config->n; i++) {
            add_jobs(&jobs, s->groups[g].config->services[i]);
        }
    }
    return jobs;
}

/* ---- text that stays text ---- */

static bool is_usual_name(const char *user)
{
    for (const char *c = user; *c != '\0'; c++) {
        if (*c <= ' ' || *c > '~') {
            return false;
        }
    }
    return true;
}

static void lint_shell_line(struct site *s, const struct service_file *f, struct source_place at)
{
    const struct service_job *job = f->job;
    const struct shell_traps traps = shell_traps_find(job->run);
    const bool is_bash = strstr(job->shell, "/bash") != NULL;

    if (traps.redirects_both && !is_bash) {
        (void)diagnostics_add(&s->notes, at,
            "%s may read &> as & and >, so a failed command counts as ok; write shell = "
            "/bin/bash, or >FILE 2>&1",
            job->shell);
    }
    if (traps.calls_source && !is_bash) {
        (void)diagnostics_add(&s->notes, at,
            "%s may not know source; write shell = /bin/bash, or a dot in its place", job->shell);
    }
    if (traps.relative.len > 0 && job->dir == NULL) {
        (void)diagnostics_add(&s->notes, at,
            "%.*s is a relative path, and a job starts in /. To start in the user's home, as "
            "cron does, add dir = ~ to [%s]",
            (int)traps.relative.len, (const char *)traps.relative.data, f->name);
    }
}

static void lint_job(struct site *s, const struct service_file *f)
{
    const struct service_job *job = f->job;
    const struct source_place at = AT_LINE(f->src, job->run_line);
    const char *pattern = job->shell != NULL ? NULL : argv_find_pattern(job->run);

    if (strstr(job->run, SERVICE_HOST_NAME) != NULL) {
        (void)diagnostics_add(
            &s->notes, at, "run is not a template, so " SERVICE_HOST_NAME " stays text");
    }
    if (job_shell_is_known(job->shell)) {
        lint_shell_line(s, f, at);
    }
    if (pattern != NULL) {
        (void)diagnostics_add(&s->notes, at,
            "the command gets %c as plain text. To expand it, add shell = yes to [%s]; to keep "
            "it, put quotes around it",
            *pattern, f->name);
    }
    if (strstr(job->run, "\\%") != NULL) {
        (void)diagnostics_add(&s->notes, at,
            "only a crontab needs \\%%, and between quotes the backslash stays; write %%");
    }
    if (job->user != NULL && !is_usual_name(job->user)) {
        (void)diagnostics_add(&s->notes, AT_LINE(f->src, f->line),
            "the user has a blank or a character outside of ASCII; check its spelling");
    }
}

/* A suspended job is not rendered, so its mistake would show only when somebody resumes it. */
static void lint_suspended(struct site *s, const struct site_job *j)
{
    const bool has_condition = j->timer->when != NULL || j->service->when != NULL;
    _cleanup_free_ char *calendar = NULL;
    _cleanup_err_ struct err e = {0};

    if (has_condition && j->job->on[0] != '/' &&
        calendar_clean(bytes_str(j->job->on), &calendar, &e) < 0) {
        (void)diagnostics_add(&s->notes, AT_LINE(j->timer->src, j->job->on_line),
            "this job cannot be switched on: %s", e.text);
    }
}

void site_jobs_lint(struct site *s)
{
    _cleanup_(site_jobs_deinit) struct site_jobs jobs = list_jobs(s);

    for (size_t i = 0; i < jobs.n; i++) {
        lint_job(s, jobs.all[i].timer);
        lint_suspended(s, &jobs.all[i]);
    }
}

/* ---- renames ---- */

static bool has_name(const struct site_jobs *jobs, const char *name)
{
    for (size_t i = 0; i < jobs->n; i++) {
        if (strcmp(jobs->all[i].job->name, name) == 0) {
            return true;
        }
    }
    return false;
}

static bool are_alike(const struct site_job *a, const struct site_job *b)
{
    if (argv_equal(a->job->argv, b->job->argv) || strcmp(a->timer->unit, b->timer->unit) == 0) {
        return true;
    }
    return strcmp(a->service->name, b->service->name) == 0 && strcmp(a->job->on, b->job->on) == 0;
}

void site_jobs_find_renamed(const struct site *last, const struct site *s, struct diagnostics *out)
{
    _cleanup_(site_jobs_deinit) struct site_jobs before = list_jobs(last), after = list_jobs(s);

    for (size_t i = 0; i < before.n; i++) {
        const char *old_name = before.all[i].job->name;

        if (has_name(&after, old_name) || before.all[i].job->is_on_all_hosts) {
            continue;
        }
        for (size_t k = 0; k < after.n; k++) {
            const char *name = after.all[k].job->name;

            if (are_alike(&before.all[i], &after.all[k]) && !has_name(&before, name)) {
                (void)diagnostics_add(out, NOWHERE,
                    "the job %s replaces %s, but has its own lock, so it can overlap the last run "
                    "of %s. To prevent that, remove the old job first, and wait until decree locks "
                    "no longer lists it",
                    name, old_name, old_name);
            }
        }
    }
}
