/* Says whether units work. For a helper process: a failed unit ends it (unit_fail). */
#ifndef DECREE_HOOKS_UNIT_JUDGE_H
#define DECREE_HOOKS_UNIT_JUDGE_H

#include "unit_dependents.h"

/* After a change and all its commands. */
void unit_judge_tasks(const struct unit_host *h, const struct unit_tasks *tasks);
void unit_judge_interrupted(const struct unit_host *h);
/* Until a change is decided: each changed daemon that ran before must run. */
void unit_judge_changed(const struct unit_host *h);
/* At any time. A stopped unit and a failed job are no failures. */
void unit_judge_files(sd_bus *bus, const struct str_list *paths);

#endif
