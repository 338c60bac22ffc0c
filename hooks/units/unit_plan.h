/* Decides which units a change of their files starts, restarts and stops. All calls block. */
#ifndef DECREE_HOOKS_UNIT_PLAN_H
#define DECREE_HOOKS_UNIT_PLAN_H

#include "err.h"
#include "unit_command.h"
#include "unit_dependents.h"

/* The contents of a link are its target. */
struct unit_edit {
    const char *path;
    struct strbuf before, after; /* owned */
    bool is_removed;
};

enum unit_direction { UNITS_FORWARD, UNITS_REVERT, UNITS_ROLLBACK };

/* Begin with the first three members. */
struct unit_change {
    int state_fd;
    const char *service;
    enum unit_direction direction;
    struct unit_edit *edits; /* owned */
    size_t n;
    struct str_list stale; /* owned; units that restart, as unit_plan_find_stale has found them */
};

static inline bool unit_change_is_empty(const struct unit_change *c)
{
    return c->n == 0 && c->stale.n == 0;
}

/* Begin with `change` and saves_undo. */
struct unit_plan {
    const struct unit_change *change;
    struct unit_host host;     /* it owns the bus */
    struct unit_tasks pending; /* of an earlier swap, which systemd may not show yet */
    struct unit_tasks tasks;
    struct str_list warnings; /* of timers that would start their jobs early */
    bool saves_undo;
};

/* Whether this process can manage units. */
bool unit_plan_is_possible(void);
/* Returns false if it cannot. */
bool unit_plan_make(struct unit_plan *p);
/* False if systemd has closed the connection, as daemon-reexec and a shutdown do. Each unit then
 * looks disabled. */
bool unit_plan_has_facts(const struct unit_plan *p);
void unit_plan_deinit(struct unit_plan *p);

/* systemd gives a program its environment only at its start, so a reload would leave it stale.
 * Returns those of the units that read any of the changed files by EnvironmentFile=. */
struct str_list unit_plan_find_stale(const struct str_list *units, const struct str_list *paths);

/* The unit of an owned file, or its instances. None if the file is absent. */
struct str_list unit_plan_units_of(sd_bus *bus, const char *path);
/* Adds a restart for each daemon of these files, unless it is stopped. */
void unit_plan_refresh(
    const struct unit_host *h, const struct str_list *paths, struct unit_tasks *tasks);
/* Adds what a command with this verb will do: RUN_RESTART, or RUN_JUDGE for a reload. */
void unit_plan_command(struct unit u, enum unit_verb verb, struct unit_tasks *tasks);

#endif
