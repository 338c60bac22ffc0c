/* A job runs outside the agent, and with report_output it writes its output to the store itself. So
 * the agent keeps the mask of the host in a private file, as long as it has such a job. */
#ifndef DECREE_AGENT_JOB_MASK_H
#define DECREE_AGENT_JOB_MASK_H

#include <uv.h>

#include "marks.h"
#include "mask.h"
#include "state_dir.h"

struct job_mask {
    /* Given, and borrowed. */
    const struct state_dir *dir;
    struct marks *marks;
    bool (*is_needed)(struct job_mask *m);
    void (*fill)(struct job_mask *m, struct mask *mask);

    /* Private. */
    bool is_open;
    uv_timer_t timer;
    struct marks_waiter waiter;
    uint64_t saved_hash; /* of the file; 0 until the agent has looked */
};

/* After the given members. */
void job_mask_open(struct job_mask *m, uv_loop_t *loop);
/* The secrets may have changed. This function and the next also accept {0}. */
void job_mask_wake(struct job_mask *m);
/* The loop must run once more. */
void job_mask_close(struct job_mask *m);

#endif
