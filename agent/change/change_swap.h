/* The steps of a change that write (change.h has the order). All calls block.
 *
 * The swap first saves each file that it will replace, with all attributes, in the service's undo
 * log (undo_log.h). If that fails, no file changes. The log goes when the change is accepted or
 * refused; until then, change_recover rolls the change back. */
#ifndef DECREE_AGENT_CHANGE_SWAP_H
#define DECREE_AGENT_CHANGE_SWAP_H

#include "change.h"

/* Puts all new files in place, or none. From now on a reload is owed, if the service has hooks. */
int change_swap(struct change *c, struct err *reterr);
/* Puts the previous files back. After an error each file is whole, and the next change_stage tries
 * again. */
int change_restore(struct change *c, struct err *reterr);
/* After a restore: the new files go live again. */
int change_swap_again(struct change *c, struct err *reterr);

/* For checks with {{.src}} on a host without trials: writes the new file of each such check under
 * its hidden name, and sets its stage_path. Call change_hide_sources after an error too. */
int change_show_sources(struct change *c, struct err *reterr);
void change_hide_sources(struct change *c);

#endif
