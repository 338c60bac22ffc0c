/* In a service of a site, an edit by hand stays until the rendered contents of its file change. */
#ifndef DECREE_AGENT_CHANGE_EDITS_H
#define DECREE_AGENT_CHANGE_EDITS_H

#include "change.h"

/* After the looks at the files of a revert: adds the edits that the reverted versions have
 * overwritten. Blocks. */
void change_edits_restore(struct change *c);
/* After n_changed is known: takes the edited files with unchanged contents out of the change. */
void change_edits_spare(struct change *c);

/* After a failed check: drops the next choice of edits. *n_tries begins at 0. Returns false, with
 * all edits in place again, if no choice is left. */
bool change_edits_try_without(struct change *c, size_t *n_tries);
void change_edits_keep_all(struct change *c);
void change_edits_drop_spared(struct change *c);
bool change_edits_are_spared(const struct change *c);
/* Of the edits that are in place after the change; 0 without any. */
uint64_t change_edits_digest(const struct change *c);

#endif
