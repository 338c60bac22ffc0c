/* The records and the copies that remain when a change stays. */
#ifndef DECREE_AGENT_CHANGE_RECORDS_H
#define DECREE_AGENT_CHANGE_RECORDS_H

#include "change.h"

/* The next record of the service, with the records of the paths that change. The caller's. */
struct record_set change_records_next(const struct change *c, bool is_owed);
/* Before their commit: links the copies that must outlive the undo log into STATEDIR/replaced, and
 * sets kept_as. Blocks. */
int change_records_keep_copies(struct change *c, struct err *reterr);

#endif
