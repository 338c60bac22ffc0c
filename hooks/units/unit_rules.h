/* What the change of a file means for one unit. Pure; unit_plan.h gathers the facts. */
#ifndef DECREE_HOOKS_UNIT_RULES_H
#define DECREE_HOOKS_UNIT_RULES_H

#include "unit_file.h"
#include "unit_tasks.h"

struct unit_facts {
    const char *unit;
    const char *file_unit; /* the unit in the file's name, which may be a template */
    struct unit_file before, after;
    bool loses_only_file;
    bool will_have_timer;

    /* Before the change; see unit_kind.h. */
    bool should_run; /* it runs, or has failed, or only Decree has stopped it */
    bool is_enabled, is_masked, is_oneshot, has_timer, is_job;

    struct unit_task undo; /* in a rollback or a revert: as saved when `after` was replaced */
};

/* Both results have only `run` and `links`. */
struct unit_task unit_rules_task(const struct unit_facts *f);
struct unit_task unit_rules_undo(const struct unit_facts *f, struct unit_task task);
/* Another file of its service has changed. Needs only the name and the state of the unit. */
enum unit_run unit_rules_refresh(const struct unit_facts *f);

#endif
