/* Prometheus wants all series of a metric together, so the figures are collected first. The
 * schedule and the queue of a job sort before its runs. A schedule makes the series, and the runs
 * correct them. A job with hosts = all gets the worst figures of its hosts. */
#include "job_metrics.h"

#include <inttypes.h>

#include "crc32c.h"
#include "escape.h"
#include "job_host.h"
#include "json_scan.h"

enum { RUNS_BYTES_MAX = 32 * 1024, RUNS_VALUES_MAX = 30 * JOB_RUNS_MAX };

/* NULL if the job gets no series. */
static struct job_series *place_for(struct job_metrics *m, enum job_state state)
{
    if (m->place != 0) {
        return &m->jobs[m->place - 1];
    }
    if (m->n < JOB_METRICS_MAX) {
        return &m->jobs[m->n++];
    }
    for (size_t i = 0; i < m->n && state > JOB_RUNNING; i++) {
        if (m->jobs[i].state <= JOB_RUNNING) {
            return &m->jobs[i];
        }
    }
    return NULL;
}

static bool is_small(struct bytes text)
{
    return text.len <= RUNS_BYTES_MAX && json_check(text, RUNS_VALUES_MAX, NULL) >= 0;
}

/* Escaped names could be equal, and Prometheus refuses a page with a series twice. */
static bool is_plain(struct bytes name)
{
    _cleanup_free_ char *shown = text_escaped(name);

    return name.len <= JOB_METRICS_NAME_MAX && bytes_is(name, shown) &&
        strpbrk(shown, "\"\\") == NULL;
}

/* False if the job gets no series. Alert rules take each state but "ok" and "running" for a
 * failure. */
static bool make_series(
    struct bytes name, const struct job_host *job, int64_t now_ms, struct job_series *ret)
{
    const json_t *run = json_array_get(job->runs, 0);
    const struct job_status s = job_status_now(&job->schedule, run, job->holder, now_ms);
    const enum job_state state = s.state == JOB_SCHEDULED ? JOB_OK : s.state;

    if (run == NULL && !s.has_calendar) {
        return false;
    }
    if (state == JOB_SUSPENDED || state == JOB_REMOVED || !is_plain(name)) {
        return false;
    }
    *ret = (struct job_series){.state = (int)state,
        .figures = {1, field_count(run, "every_ms") / 1000, job_success_ms(job->runs) / 1000,
            s.n_missed, s.next_ms / 1000}};
    memcpy(ret->name, name.data, name.len);
    return true;
}

/* A host without a success or a due time does not hide the times of the other hosts. */
static int64_t earlier(int64_t a, int64_t b)
{
    return a == 0 || b == 0 ? MAX(a, b) : MIN(a, b);
}

/* Adds the figures of the job's earlier hosts to *s, and gives it a place. */
static void keep_series(struct job_metrics *m, struct job_series *s)
{
    const int64_t *known = m->of_hosts.figures;
    struct job_series *place;

    s->state = MAX(s->state, m->of_hosts.state);
    s->figures[JOB_PERIOD] = MAX(s->figures[JOB_PERIOD], known[JOB_PERIOD]);
    s->figures[JOB_MISSED_SLOTS] = MAX(s->figures[JOB_MISSED_SLOTS], known[JOB_MISSED_SLOTS]);
    s->figures[JOB_LAST_SUCCESS] = earlier(s->figures[JOB_LAST_SUCCESS], known[JOB_LAST_SUCCESS]);
    s->figures[JOB_NEXT_RUN] = earlier(s->figures[JOB_NEXT_RUN], known[JOB_NEXT_RUN]);
    place = place_for(m, (enum job_state)s->state);
    if (place != NULL) {
        *place = *s;
        m->place = (size_t)(place - m->jobs) + 1;
    }
}

static void set_series(struct job_metrics *m, struct bytes name, json_t *runs, int64_t now_ms)
{
    struct job_series series;

    if (make_series(name, &(struct job_host){m->schedule, runs, m->holder}, now_ms, &series)) {
        keep_series(m, &series);
    }
}

static void add_host(struct job_metrics *m, const struct kv *kv, int64_t now_ms)
{
    _cleanup_(job_host_deinit) struct job_host record = job_host_parse(kv->value);
    struct bytes rest, name = job_key_split(kv->key, &rest), host = job_host_of_key(rest);
    struct job_series series;

    if (!make_series(name, &record, now_ms, &series)) {
        return;
    }
    if (series.state > JOB_RUNNING && m->n_hosts < JOB_METRICS_MAX && is_plain(host)) {
        struct job_host_series *trouble = &m->hosts[m->n_hosts++];

        memcpy(trouble->name, name.data, name.len);
        memcpy(trouble->host, host.data, host.len);
        trouble->state = series.state;
    }
    keep_series(m, &series);
    m->of_hosts = series;
}

void job_metrics_add(struct job_metrics *m, const struct kv *kv, int64_t now_ms)
{
    struct bytes rest, name = job_key_split(kv->key, &rest);
    const uint32_t checksum = crc32c(0, name.data, name.len);

    if (checksum != m->checksum) {
        m->checksum = checksum;
        m->holder = 0;
        m->place = 0;
        m->of_hosts = (struct job_series){0};
        m->schedule = (struct job_schedule){0};
    }
    if (bytes_starts_with(rest, BYTES_LITERAL(JOB_QUEUE "/"))) {
        m->holder = m->holder == 0 ? kv->create_revision : MIN(m->holder, kv->create_revision);
    } else if (job_host_of_key(rest).len > 0 && is_small(kv->value)) {
        add_host(m, kv, now_ms);
    } else if (bytes_is(rest, JOB_NEXT) && is_small(kv->value)) {
        m->schedule = job_schedule_parse(kv->value);
        set_series(m, name, NULL, now_ms);
    } else if (bytes_is(rest, JOB_RUNS) && is_small(kv->value)) {
        json_auto_t *runs = json_of_text(kv->value);

        set_series(m, name, runs, now_ms);
    }
}

static void write_hosts(const struct job_metrics *m, struct strbuf *out)
{
    static const char name[] = "decree_job_host_state";

    if (m->n_hosts > 0) {
        strbuf_printf(out,
            "# HELP %s 1, for a host in trouble with a job of all hosts.\n# TYPE %s gauge\n", name,
            name);
    }
    for (const struct job_host_series *h = m->hosts; h < m->hosts + m->n_hosts; h++) {
        strbuf_printf(out, "%s{name=\"%s\",host=\"%s\",state=\"%s\"} 1\n", name, h->name, h->host,
            job_state_names[h->state]);
    }
}

void job_metrics_write(const struct job_metrics *m, struct strbuf *out)
{
    static const struct {
        const char *name, *help;
    } metrics[JOB_FIGURES] = {{"decree_job_state", "1, with the state of a job's latest run."},
        {"decree_job_period_seconds", "The length of a job's slots."},
        {"decree_job_last_success_timestamp_seconds", "The end of its last successful run, or 0."},
        {"decree_job_missed_slots", "Whole slots since the slot of its latest run."},
        {"decree_job_next_run_timestamp_seconds", "Its next due time, or 0 without a calendar."}};

    write_hosts(m, out);
    for (size_t k = 0; k < JOB_FIGURES && m->n > 0; k++) {
        const char *name = metrics[k].name;

        strbuf_printf(out, "# HELP %s %s\n# TYPE %s gauge\n", name, metrics[k].help, name);
        for (const struct job_series *job = m->jobs; job < m->jobs + m->n; job++) {
            strbuf_printf(out, "%s{name=\"%s\"", name, job->name);
            if (k == JOB_IN_STATE) {
                strbuf_printf(out, ",state=\"%s\"", job_state_names[job->state]);
            }
            strbuf_printf(out, "} %" PRId64 "\n", job->figures[k]);
        }
    }
}
