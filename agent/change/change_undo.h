/* Takes a service back to its checkpoint (checkpoint.h), and notes what a reload must know of this.
 * All calls block. */
#ifndef DECREE_AGENT_CHANGE_UNDO_H
#define DECREE_AGENT_CHANGE_UNDO_H

#include "change.h"

/* `undone` begins with its `dir`, and with the definition that has made the files. It gets the
 * files that come back, as a single change for reloads.h. A reload is owed afterwards. */
int change_undo(struct change *undone, struct err *reterr);
/* Adds the files of a change that has followed before the reload. is_back: it is rolled back. */
void change_undo_add(struct change *undone, const struct change *later, bool is_back);
/* The program runs with the files that have come back, so no reload is owed. */
int change_undo_finish(const struct change *undone, struct err *reterr);
/* Before change_undo, as unit_change_prepare. */
bool change_undo_prepare(const struct change *undone);

#endif
