/* Figures about the jobs of `decree once` for /metrics, from their keys (fleet/job_record.h). */
#ifndef DECREE_STORE_API_JOB_METRICS_H
#define DECREE_STORE_API_JOB_METRICS_H

#include "job_schedule.h"
#include "request.h"

enum {
    JOB_METRICS_MAX = 100, /* jobs with series; troubled jobs come first */
    JOB_METRICS_NAME_MAX = 100,
};

enum job_figure {
    JOB_IN_STATE,
    JOB_PERIOD,
    JOB_LAST_SUCCESS,
    JOB_MISSED_SLOTS,
    JOB_NEXT_RUN,
    JOB_FIGURES
};

struct job_series {
    char name[JOB_METRICS_NAME_MAX + 1];
    int state; /* enum job_state */
    int64_t figures[JOB_FIGURES];
};

/* A host on which a job with hosts = all is not healthy. */
struct job_host_series {
    char name[JOB_METRICS_NAME_MAX + 1], host[JOB_METRICS_NAME_MAX + 1];
    int state; /* enum job_state */
};

/* Begin with {0}. */
struct job_metrics {
    struct job_series jobs[JOB_METRICS_MAX];
    size_t n;
    struct job_host_series hosts[JOB_METRICS_MAX];
    size_t n_hosts;

    /* Of the job of the last key. */
    uint32_t checksum; /* of its name */
    int64_t holder;    /* the lowest create revision in its queue */
    struct job_schedule schedule;
    struct job_series of_hosts; /* the worst figures of its hosts; zeroed without hosts */
    size_t place;               /* its position in `jobs`, from 1; or 0 */
};

/* Takes the keys below JOB_KEYS, in their order. */
void job_metrics_add(struct job_metrics *m, const struct kv *kv, int64_t now_ms);
void job_metrics_write(const struct job_metrics *m, struct strbuf *out);

#endif
