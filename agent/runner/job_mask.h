/* A job runs outside the agent, and with report_output it writes its output to the store itself. It
 * must hide secrets there, but does not know them. So while the host has a job with report_output,
 * the agent keeps the texts to hide (the mask, see mask.h) in a private file.
 *
 * Example: a backup job prints the database password. The job's wrapper reads this file, and
 * masks the password before it reports the output. */
#ifndef DECREE_AGENT_JOB_MASK_H
#define DECREE_AGENT_JOB_MASK_H

#include <uv.h>

#include "marks.h"
#include "mask.h"
#include "state_dir.h"

struct job_mask {
    /* The caller sets these members before job_mask_open. The pointers are borrowed. */
    const struct state_dir *dir;
    struct marks *marks;
    bool (*is_needed)(struct job_mask *m);
    void (*fill)(struct job_mask *m, struct mask *mask);

    /* Private. */
    bool is_open;
    uv_timer_t timer;
    struct marks_waiter waiter;
    uint64_t saved_hash; /* the hash of the saved file; 0 before the first save */
};

/* Call this after setting the caller's members. */
void job_mask_open(struct job_mask *m, uv_loop_t *loop);
/* Schedules an update of the file, since the secrets may have changed. This function and the
 * next do nothing unless the mask is open. */
void job_mask_wake(struct job_mask *m);
/* The loop must run once more before the struct is freed. */
void job_mask_close(struct job_mask *m);

#endif
