/* Takes a store above the revision of the etcd whose keys it gets. */
#ifndef DECREE_CLI_REVISION_RAISE_H
#define DECREE_CLI_REVISION_RAISE_H

#include "changes.h"

/* Call it before changes_apply, with the same arguments. Explains itself on standard error. If the
 * store refuses, it warns and returns 0. Other outcomes as rpc_call. */
int revision_raise(const struct changes *c, int64_t source_revision, const struct cli *cli,
    const struct args *args, struct err *reterr);

#endif
