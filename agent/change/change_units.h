/* The units of systemd in a change (unit_swap.h). All calls block. */
#ifndef DECREE_AGENT_CHANGE_UNITS_H
#define DECREE_AGENT_CHANGE_UNITS_H

#include "change.h"
#include "plan_answer.h"

/* Of a file which is not wanted: whether it is a unit with a false condition, or a unit of a local
 * service without a section. Such a unit goes. */
bool change_units_is_off(const struct change *c, const struct record_file *f);
/* Appends a lost file for each section which has come from another service with a false condition.
 * No record has this file any more. */
void change_units_add_inherited(struct change *c);

/* Right before the files are put. Returns 0, or -errno with a text. */
int change_units_begin(const struct change *c, struct err *reterr);
/* Adds the units to the line of a plan. restarts_all: as in struct reloads. */
void change_units_describe(
    const struct change *c, bool restarts_all, struct plan_line *line, struct arena *memory);

#endif
