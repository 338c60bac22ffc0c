/* This machine may have another shell than the hosts, no time zones, or no systemd. So a mistake
 * needs evidence that holds on any host, and everything else is left to the plan. */
#include <errno.h>

#include "calendar.h"
#include "job_shell.h"
#include "job_unit.h"
#include "service_job.h"
#include "service_render.h"
#include "site_jobs.h"

#define WEEKDAYS "MON TUE WED THU FRI SAT SUN" /* the last of six fields */
#define ZONES "/usr/share/zoneinfo"

enum { UNTESTED = 1 };

/* ---- the calendar ---- */

/* systemd also takes the abbreviations of its host's zone, and names such as US/Eastern may come in
 * a package of their own. */
static int check_zone(const char *zone, struct err *reterr)
{
    _cleanup_free_ char *listed = xasprintf(" %s\n", zone);
    _cleanup_strbuf_ struct strbuf all = {0};
    const bool is_abbreviation = strlen(zone) <= strlen("CEST") && strstr(WEEKDAYS, zone) == NULL;

    if (strcasecmp(zone, "UTC") == 0 || file_exists(ZONES, zone)) {
        return 0;
    }
    if (is_abbreviation || file_read(ZONES "/tzdata.zi", SERVICE_TEXT_MAX, &all, NULL) < 0) {
        return UNTESTED;
    }
    if (strstr(strbuf_cstr(&all), listed) != NULL) {
        return UNTESTED;
    }
    return err_set(
        reterr, -EINVAL, "its last word is not a time zone; see timedatectl list-timezones");
}

/* Counts from 1970: a job may stay in a site after its last due time. */
static int check_calendar(struct bytes timer, struct err *reterr)
{
    _cleanup_free_ char *calendar = job_unit_find(timer, JOB_LINE_CALENDAR);
    _cleanup_free_ char *cron = job_unit_find(timer, JOB_LINE_CRON);
    int64_t first_ms = 0;
    int r = check_zone(strrchr(calendar, ' ') + 1, reterr);

    if (r != 0 || cron != NULL) {
        return r;
    }
    r = calendar_next(calendar, 0, &first_ms, reterr);
    if (r < 0) {
        return calendar_next("daily UTC", 0, &first_ms, NULL) < 0 ? UNTESTED : r;
    }
    if (r == 0 && first_ms == 0) {
        return err_set(reterr, -EINVAL, "this time never comes; to suspend a job, use when");
    }
    return 0;
}

/* ---- the command ---- */

/* On some hosts /bin/sh is bash, which accepts more. */
static int check_shell_line(const char *shell, const char *line, struct err *reterr)
{
    if (!job_shell_is_known(shell) || job_shell_check(shell, line, reterr) != -EINVAL) {
        return 0;
    }
    return job_shell_check("bash", line, NULL) == 0 ? 0 : -EINVAL;
}

/* A dash between blanks may belong to a path, as in "/opt/Shop - Tools/run". */
static bool has_option(const char *word)
{
    const char *dash = strstr(word, " -");

    return dash != NULL && dash[strlen(" -")] != ' ';
}

static int check_first_word(const char *word, struct err *reterr)
{
    static const char *const of_shell[] = {"cd", ".", "source", "export", "exec"};

    if (has_option(word) || strstr(word, " /") != NULL) {
        return err_set(reterr, -EINVAL,
            "quotes make the whole command the name of a program; remove the quotes");
    }
    if (word[0] == '/') {
        return 0;
    }
    if (strpbrk(word, "=(*") != NULL || names_find(of_shell, ARRAY_SIZE(of_shell), word) >= 0) {
        return err_set(
            reterr, -EINVAL, "'%s' is not a program; add shell = yes to this section", word);
    }
    return 0;
}

static int check_command(
    const struct rendered *r, const struct service_job *job, struct err *reterr)
{
    const bool knows_dir = job->dir != NULL && job->dir[0] == '/';
    _cleanup_free_ char *program = service_job_program(job, knows_dir ? job->dir : NULL);

    for (size_t i = 0; i < r->n; i++) {
        const bool may_run = (r->files[i].attrs.mode & (S_IXUSR | S_IXGRP | S_IXOTH)) != 0;

        if (strcmp(r->files[i].dest, program) == 0 && !may_run) {
            return err_set(reterr, -EINVAL, "%s is not executable; give it mode = 0755", program);
        }
    }
    if (job->shell != NULL) {
        return check_shell_line(job->shell, job->run, reterr);
    }
    return check_first_word(job->argv[0], reterr);
}

bool site_jobs_find_mistakes(const struct rendered *r, struct diagnostics *out)
{
    bool is_complete = true;

    for (size_t i = 0; i < r->n; i++) {
        const struct service_file *f = r->files[i].file;
        _cleanup_err_ struct err e = {0};
        int rc;

        if (!service_job_is_timer(f) || r->files[i].error.code != 0) {
            continue;
        }
        /* A secret or a live key has only a stand-in here. */
        rc = f->job->on[0] == '/' && r->n_stand_ins > 0
            ? UNTESTED
            : check_calendar(strbuf_bytes(&r->files[i].contents), &e);
        if (rc < 0) {
            err_prefix(&e, "on = %s", f->job->on);
            diagnostic_relocate(
                diagnostics_add_copy(out, e.parts), AT_LINE(f->src, f->job->on_line));
        }
        is_complete = is_complete && rc != UNTESTED;
        if (check_command(r, f->job, &e) < 0) {
            diagnostic_relocate(
                diagnostics_add_copy(out, e.parts), AT_LINE(f->src, f->job->run_line));
        }
        if (f->job->user != NULL && strpbrk(f->job->user, ":/{") != NULL) {
            (void)diagnostics_add(out, AT_LINE(f->src, f->line),
                "user takes the name or the number of a single user; the command gets the "
                "groups of this user");
        }
    }
    return is_complete;
}
