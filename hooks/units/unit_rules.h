/* What a turn does to one unit: first for its changed files, and then for the commands of its
 * service. Pure; unit_plan.h and the runner gather the facts. */
#ifndef DECREE_HOOKS_UNIT_RULES_H
#define DECREE_HOOKS_UNIT_RULES_H

#include "unit_command.h"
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
    bool is_generated; /* as from an init script; systemd cannot enable it */

    struct unit_task undo; /* in a rollback or a revert: as saved when `after` was replaced */
};

/* Both results have only `run` and `links`. */
struct unit_task unit_rules_task(const struct unit_facts *f);
struct unit_task unit_rules_undo(const struct unit_facts *f, struct unit_task task);
/* Another file of its service has changed. Needs only the name and the state of the unit. */
enum unit_run unit_rules_refresh(const struct unit_facts *f);

enum unit_need { NEEDS_NOTHING, NEEDS_RESTART, NEEDS_COMMAND };

/* What is left to do after the task, if a command of the service has this verb for the unit.
 * has_defaults: a setup has started the unit, and these are its first files. */
enum unit_need unit_rules_need(struct unit_task task, enum unit_verb verb, bool has_defaults);

#endif
