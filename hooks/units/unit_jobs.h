/* Stops and starts the units of a change. For a helper process: a failure ends it. */
#ifndef DECREE_HOOKS_UNIT_JOBS_H
#define DECREE_HOOKS_UNIT_JOBS_H

#include "unit_dependents.h"

/* A stop that takes too long goes on without the helper. */
void unit_jobs_stop(const struct unit_host *h, const struct str_list *units);
/* Sockets go first, and then all other units together. Saves the tasks as they advance. After a
 * success, and in any rollback, the interrupted units follow. */
void unit_jobs_start(const struct unit_host *h, struct unit_tasks *tasks, bool is_rollback);
/* Starts the noted units again, unless they are stopped for good. Returns the failed units. */
struct str_list unit_jobs_resume(const struct unit_host *h, enum unit_note kind);

#endif
