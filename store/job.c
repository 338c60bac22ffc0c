/* Round robin. A job is unlinked during its step, so the step may start or cancel any job. */
#include "job.h"

#include <uv.h>

void jobs_init(struct jobs *jobs)
{
    list_init(&jobs->ready);
    list_init(&jobs->deferred);
}

bool jobs_are_due(const struct jobs *jobs)
{
    return !list_empty(&jobs->ready) || !list_empty(&jobs->deferred);
}

bool jobs_run(struct jobs *jobs, uint64_t end_ns)
{
    list_splice_tail(&jobs->ready, &jobs->deferred);
    while (!list_empty(&jobs->ready)) {
        struct job *job = list_entry(jobs->ready.next, struct job, link);

        list_del(&job->link);
        if (job->step(job)) {
            job_start(jobs, job);
        }
        if (uv_hrtime() >= end_ns) {
            break;
        }
    }
    return jobs_are_due(jobs);
}

void job_init(struct job *job, bool (*step)(struct job *job))
{
    list_init(&job->link);
    job->step = step;
}

void job_start(struct jobs *jobs, struct job *job)
{
    if (list_empty(&job->link)) {
        list_add_tail(&jobs->ready, &job->link);
    }
}

void job_defer(struct jobs *jobs, struct job *job)
{
    if (list_empty(&job->link)) {
        list_add_tail(&jobs->deferred, &job->link);
    }
}

void job_cancel(struct job *job)
{
    list_del(&job->link);
}

static bool visit_first(struct job *job)
{
    struct job_list *l = container_of(job, struct job_list, job);
    struct list *item = l->items.next;

    if (!list_empty(&l->items)) {
        list_del(item);
        l->visit(item);
    }
    return !list_empty(&l->items);
}

void job_list_init(struct job_list *l, struct jobs *jobs, void (*visit)(struct list *item))
{
    job_init(&l->job, visit_first);
    list_init(&l->items);
    l->jobs = jobs;
    l->visit = visit;
}

void job_list_add(struct job_list *l, struct list *item)
{
    list_del(item);
    list_add_tail(&l->items, item);
    job_start(l->jobs, &l->job);
}

void job_list_take(struct job_list *l, struct list *items)
{
    if (!list_empty(items)) {
        list_splice_tail(&l->items, items);
        job_start(l->jobs, &l->job);
    }
}
