/* Work that may take several iterations of the loop. All jobs of a loop wait in one queue, and take
 * steps in turn until a common deadline. A step handles a plain count of items, and reads no clock.
 */
#ifndef DECREE_STORE_JOB_H
#define DECREE_STORE_JOB_H

#include <stdint.h>

#include "list.h"

enum { JOBS_RUN_NS = 5 * 1000 * 1000 /* for all jobs in an iteration */ };

struct jobs {
    struct list ready, deferred;
};

/* Embedded by its owner. */
struct job {
    struct list link;
    /* Returns true if there is more to do. Otherwise it may free the job. */
    bool (*step)(struct job *job);
};

void jobs_init(struct jobs *jobs);
/* Runs steps until none is left, or uv_hrtime reaches end_ns; at least one step. Returns
 * jobs_are_due. */
bool jobs_run(struct jobs *jobs, uint64_t end_ns);
/* True: the loop must not sleep. */
bool jobs_are_due(const struct jobs *jobs);

void job_init(struct job *job, bool (*step)(struct job *job));
/* Both do nothing for a job that is queued already. A deferred job waits for the next call of
 * jobs_run: its step needs work of the store first. */
void job_start(struct jobs *jobs, struct job *job);
void job_defer(struct jobs *jobs, struct job *job);
/* Also for a job that is not queued. */
void job_cancel(struct job *job);

/* A job that visits the items of a list, one in each step. Use it if clients decide the number of
 * items: 100,000 jobs would keep all other jobs waiting. An item leaves with list_del. */
struct job_list {
    struct job job;
    struct jobs *jobs;
    struct list items;
    void (*visit)(struct list *item); /* the item is unlinked, and may be added again or freed */
};

void job_list_init(struct job_list *l, struct jobs *jobs, void (*visit)(struct list *item));
/* Moves the item from its list, if it is in any. */
void job_list_add(struct job_list *l, struct list *item);
/* Moves all items of another list. */
void job_list_take(struct job_list *l, struct list *items);

#endif
