/* Says whether units work. For a helper process: a failed unit ends it (unit_fail). */
#ifndef DECREE_HOOKS_UNIT_JUDGE_H
#define DECREE_HOOKS_UNIT_JUDGE_H

#include "unit_bus.h"
#include "unit_tasks.h"

/* After a change and all its commands, which have restarted the units in `restarted`. Prints a line
 * for each unit which has not tried its new files. */
void unit_judge_tasks(
    sd_bus *bus, const struct unit_tasks *tasks, const struct str_list *restarted);
/* At any time. A stopped unit and a failed job are no failures. */
void unit_judge_files(sd_bus *bus, const struct str_list *paths);

#endif
