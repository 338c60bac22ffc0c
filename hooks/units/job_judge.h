/* Judges a version by the runs of the jobs in a changed service. For a helper process. */
#ifndef DECREE_HOOKS_JOB_JUDGE_H
#define DECREE_HOOKS_JOB_JUDGE_H

#include "unit_dependents.h"

struct job_change {
    int64_t began_ms;     /* since 1970: before the swap */
    bool has_other_files; /* than units: any job may read them */
};

/* After all commands of the version. Prints a remark for each changed job. paths: the owned units.
 */
void job_judge_begin(const struct unit_host *h, const struct str_list *paths,
    const struct unit_tasks *tasks, struct job_change change);
/* Until the version is decided. Exits with 1 if it has broken a job. Else prints each remark of
 * job_judge_begin that no longer holds. */
void job_judge_runs(const struct unit_host *h);
/* At any time: notes the last results, against which the next version is judged. */
void job_judge_look(const struct unit_host *h, const struct str_list *paths);

#endif
