/* The units that systemd stops or restarts along with another unit. All calls block. */
#ifndef DECREE_HOOKS_UNIT_DEPENDENTS_H
#define DECREE_HOOKS_UNIT_DEPENDENTS_H

#include "unit_kind.h"
#include "unit_notes.h"
#include "unit_tasks.h"

/* The host, as the change of one service sees it. All is borrowed. */
struct unit_host {
    sd_bus *bus;
    int state_fd;
    const char *service;
};

/* It runs, or only a change that is under way has stopped it. */
bool unit_counts_as_running(const struct unit_host *h, const char *unit);
/* The services that must stop before this unit can start, if it is a socket. */
struct str_list unit_services_of_socket(struct unit u);
/* The running units that the task would interrupt, without its own unit. */
struct str_list unit_dependents(const struct unit_host *h, const struct unit_task *t);
/* Leaves out the dependents that Decree must not start. */
struct str_list unit_dependents_to_start(const struct unit_host *h, const struct unit_task *t);
/* Before the tasks run: notes their running units and dependents. Returns 0 or -errno. */
int unit_dependents_note(const struct unit_host *h, const struct unit_tasks *tasks);
/* The same, but only NOTE_INTERRUPTED. */
int unit_dependents_note_interrupted(const struct unit_host *h, const struct unit_tasks *tasks);
/* Whether a change has stopped the unit for good, or a unit that it needs. */
bool unit_stays_stopped(const struct unit_host *h, const char *unit);

#endif
