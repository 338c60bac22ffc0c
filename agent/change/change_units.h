/* The units of systemd in a change (unit_swap.h). All calls block. */
#ifndef DECREE_AGENT_CHANGE_UNITS_H
#define DECREE_AGENT_CHANGE_UNITS_H

#include "change.h"
#include "plan_answer.h"

/* Whether a local service has lost the section of this unit. It has no version that could give the
 * unit up, so the unit just goes. */
bool change_units_is_local_leftover(const struct change *c, const struct path_record *r);

/* Right before the files are put. Returns 0, or -errno with a text. */
int change_units_begin(const struct change *c, struct err *reterr);
/* Adds the units to the line of a plan. restarts_all: as in struct reloads. */
void change_units_describe(
    const struct change *c, bool restarts_all, struct plan_line *line, struct arena *memory);

#endif
