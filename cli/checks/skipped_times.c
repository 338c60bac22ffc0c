/* When daylight saving begins, the clock skips an hour, and a timer has no run in it. A daily job
 * at 02:30 in Berlin would miss one day each year, without any alarm. A job that is due again
 * within a few hours loses little, and passes.
 *
 * Only systemd knows the meaning of a calendar. Without its zone, a calendar has the times of the
 * clock on the wall, so systemd is asked whether it is due within each skipped hour. */
#include "calendar.h"
#include "clock.h"
#include "cron_clock.h"
#include "key_change.h"
#include "name_set.h"
#include "service_job.h"
#include "services_config.h"
#include "site_jobs.h"

enum { HOUR_MS = 60 * 60 * 1000, SOON_MS = 6 * HOUR_MS };

struct search {
    const struct site *last, *site;
    struct name_set *judged;  /* each calendar so far; systemd is asked only once */
    struct name_set *skipped; /* the judged calendars with a lost run */
    struct diagnostics *out;
};

static bool is_due_again_soon(const char *on_wall, int64_t due_ms)
{
    int64_t next_ms = 0;

    (void)calendar_next(on_wall, due_ms, &next_ms, NULL);
    return next_ms != 0 && next_ms - due_ms <= SOON_MS;
}

static bool loses_run(const char *calendar)
{
    const char *blank = strrchr(calendar, ' ');
    _cleanup_free_ char *on_wall = xasprintf("%.*s UTC", (int)(blank - calendar), calendar);
    struct skipped_hours skipped =
        cron_clock_find_skipped(blank + 1, (time_t)(clock_wall_ms() / 1000));

    for (size_t i = 0; i < skipped.n; i++) {
        const int64_t start_ms = (int64_t)timegm(&skipped.all[i]) * 1000 / HOUR_MS * HOUR_MS;
        int64_t due_ms = 0;

        if (calendar_next(on_wall, start_ms - 1000, &due_ms, NULL) != 0 || due_ms == 0) {
            return false;
        }
        if (due_ms < start_ms + HOUR_MS) {
            return !is_due_again_soon(on_wall, due_ms);
        }
    }
    return false;
}

static bool is_skipped(struct search *x, struct bytes on)
{
    _cleanup_free_ char *calendar = NULL;

    if (calendar_clean(on, &calendar, NULL) < 0 || strstr(calendar, " UTC") != NULL) {
        return false;
    }
    if (!name_set_has(x->judged, calendar) && loses_run(calendar)) {
        name_set_add(x->skipped, calendar);
    }
    name_set_add(x->judged, calendar);
    return name_set_has(x->skipped, calendar);
}

static bool had_job(const struct site *last, const struct service *s, const struct service_job *job)
{
    const struct site_group *g = site_find_group(last, s->group);

    for (size_t i = 0; g != NULL && i < g->config->n; i++) {
        const struct service *old = g->config->services[i];

        for (const struct service_file *f = old->files; f < old->files + old->n_files; f++) {
            if (service_job_is_timer(f) && strcmp(f->job->name, job->name) == 0) {
                return strcmp(f->job->on, job->on) == 0;
            }
        }
    }
    return false;
}

static void report(struct search *x, const char *file, unsigned line, const struct service_job *job)
{
    struct diagnostic *d = diagnostics_add(x->out, AT_LINE(file, line),
        "daylight saving skips this time once a year, so the job %s would miss a run", job->name);

    diagnostic_set_remedy_sentence(
        d, "Choose a time outside that hour, such as 03:30, or a time in UTC");
}

/* `on` may name a key, which has a calendar in any layer. */
static void check_values(struct search *x, const struct service *s, const struct service_job *job)
{
    const struct tree *values = &x->site->values;

    for (const struct tree_entry *e = values->entries; e < values->entries + values->n; e++) {
        if (!bytes_is(layered_key_parse(e->key).setting, job->on) || !is_skipped(x, e->value)) {
            continue;
        }
        if (!had_job(x->last, s, job) || !same_value(e, tree_find(&x->last->values, e->key))) {
            report(x, e->source, e->line, job);
        }
    }
}

static void check_service(struct search *x, const struct service *s)
{
    for (const struct service_file *f = s->files; f < s->files + s->n_files; f++) {
        if (!service_job_is_timer(f)) {
            continue;
        }
        if (f->job->on[0] == '/') {
            check_values(x, s, f->job);
        } else if (!had_job(x->last, s, f->job) && is_skipped(x, bytes_str(f->job->on))) {
            report(x, f->src, (unsigned)f->job->on_line, f->job);
        }
    }
}

void site_jobs_find_skipped(const struct site *last, const struct site *s, struct diagnostics *out)
{
    _cleanup_name_set_ struct name_set judged = {0}, skipped = {0};
    struct search x = {last, s, &judged, &skipped, out};

    for (const struct site_group *g = s->groups; g < s->groups + s->n_groups; g++) {
        for (size_t i = 0; i < g->config->n; i++) {
            check_service(&x, g->config->services[i]);
        }
    }
}
