/* Brings the files of an undo log back. All calls block. */
#ifndef DECREE_AGENT_ROLLBACK_H
#define DECREE_AGENT_ROLLBACK_H

#include "state_dir.h"
#include "undo_log.h"

/* Gives each destination its previous file, with all attributes, and removes hidden files and new
 * directories. It can be repeated, and may begin at any step of a change. A file that somebody has
 * edited since the change is first copied to replaced/, with the suffix ".edit". A previous file
 * that can never come back goes there too, with ".unrestored".
 *
 * After an error each file is whole, and as many files as possible are back. -EBADMSG: a copy is
 * lost, and no file has been touched. */
int rollback_run(const struct undo_log *log, const struct state_dir *dir, struct err *reterr);
/* Before that, as unit_change_prepare. */
bool rollback_prepare_units(const struct undo_log *log, const struct state_dir *dir);

#endif
