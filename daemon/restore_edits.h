/* The changes of a restore to Decree's own keys. They depend only on the backup, so all members
 * that restore the same file get the same keys. */
#ifndef DECREE_DAEMON_RESTORE_EDITS_H
#define DECREE_DAEMON_RESTORE_EDITS_H

#include "mvcc.h"

/* Before the revision is raised: removes the keys that describe a moment of the old cluster. */
void restore_drop_stale_keys(struct mvcc *m);
/* Afterwards: tells the hosts of each group that its site comes from a backup. */
void restore_mark_groups(struct mvcc *m);

#endif
