/* The work of a cycle on files, one job at a time on a worker thread. */
#ifndef DECREE_AGENT_FILE_JOB_H
#define DECREE_AGENT_FILE_JOB_H

#include <uv.h>

#include "change_tests.h"
#include "cycle_io.h"

struct file_job {
    /* Given. Only the worker thread uses `change` during a job. */
    uv_loop_t *loop;
    void (*done)(struct file_job *job);
    struct change change;
    const struct rendered *rendered; /* borrowed */
    bool is_guarded;                 /* against shrinking */
    bool follows_put;                /* the newest change is a put, or the service is local */
    bool is_back;                    /* WORK_STOP_UNITS precedes a rollback */
    char *refusal;                   /* owned; for change.why */

    /* Found. */
    enum cycle_work work;
    int rc;
    struct err error;        /* of a failure; also why the files are left, or how they shrink */
    struct staged staged;    /* by WORK_STAGE */
    enum service_state left; /* with STAGED_LEFT */
    bool must_stop_units;    /* by WORK_STOP_UNITS, whose job only prepares the stop */

    uv_work_t request;
};

/* work: WORK_STAGE, WORK_STOP_UNITS, WORK_SWAP, or any from WORK_ACCEPT to WORK_REAPPLY. `done`
 * follows. */
void file_job_start(struct file_job *job, enum cycle_work work);
/* The EVENT_DONE of the job. Its texts lie in the job and in the arena. */
struct cycle_event file_job_event(const struct file_job *job, struct arena *a);

#endif
