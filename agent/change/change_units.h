/* The units of systemd in a change (unit_swap.h). All calls block. */
#ifndef DECREE_AGENT_CHANGE_UNITS_H
#define DECREE_AGENT_CHANGE_UNITS_H

#include "change.h"
#include "unit_swap.h"

/* Whether a local service has lost the section of this unit. It has no version that could give the
 * unit up, so the unit just goes. */
bool change_units_is_local_leftover(const struct change *c, const struct path_record *r);

/* Whether the file is that of a [unit] or a [job]. */
bool change_units_has_mark(const char *path);

/* The changed files of systemd; the caller's (unit_change_deinit). */
struct unit_change change_units_edits(const struct change *c);
bool change_units_are_concerned(const struct change *c);
/* As unit_change_prepare and unit_change_begin. */
bool change_units_prepare(const struct change *c);
int change_units_begin(const struct change *c, struct err *reterr);

/* After the comparison: lists in c->stale_units the units that the commands only reload, although
 * the change has one of their environment files. They restart instead. */
void change_units_find_stale(struct change *c);

#endif
