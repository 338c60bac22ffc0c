/* The part of systemd in a swap of files. The same order serves apply, rollback and revert:
 *
 *     unit_change_prepare  notes which units run, and which must stop
 *     UNITS_STOP           stops them
 *     unit_change_begin    disables the units which go, and saves the tasks
 *     (the swap)
 *     unit_helper.h        enables, runs daemon-reload, restarts, and judges
 *
 * All calls block, but none waits for a unit. They do nothing without systemd, or without root. */
#ifndef DECREE_HOOKS_UNIT_SWAP_H
#define DECREE_HOOKS_UNIT_SWAP_H

#include "unit_command.h"
#include "unit_plan.h"

/* Reads the present file, and leaves `after` to the caller. path is borrowed. Returns NULL if it is
 * no file of systemd. */
struct unit_edit *unit_change_add(struct unit_change *c, const char *path);
void unit_change_deinit(struct unit_change *c);
/* Returns whether UNITS_STOP has work. */
bool unit_change_prepare(const struct unit_change *c);
/* Returns 0, or -errno with a text. */
int unit_change_begin(const struct unit_change *c, struct err *reterr);
/* Whether the command would start a unit which is not active. */
bool unit_awaits_command(const struct unit_command *command);

#endif
