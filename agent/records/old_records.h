/* Converts the state directory of releases up to 0.4.0 into the record store. All calls
 * block, and need an open record store. */
#ifndef DECREE_AGENT_OLD_RECORDS_H
#define DECREE_AGENT_OLD_RECORDS_H

#include "record_store.h"

/* At the start, before any recovery. After a crash, the next call goes on. */
int old_records_import(const struct state_dir *dir, struct err *reterr);
/* These releases did not note the paths of kept and removed files, so the import cannot find them.
 * Returns a record for such a path, whose file has this digest now; or NULL. Writes nothing. */
const struct path_record *old_records_find(
    const struct state_dir *dir, const char *path, uint64_t digest);

#endif
