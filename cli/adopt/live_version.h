/* The live version and its hosts, for `decree adopt`. */
#ifndef DECREE_CLI_LIVE_VERSION_H
#define DECREE_CLI_LIVE_VERSION_H

#include "rpc.h"
#include "snapshot.h"

/* Initializes the snapshot in each case. Outcomes as rpc_call. */
int live_version_read(struct snapshot *ret, struct rpc *rpc, struct err *reterr);
/* Whether the live version has this service. */
bool live_version_has(const struct snapshot *s, const char *group, const char *service);
/* NULL if the files of the service on this host of the group are those of the live version, apart
 * from edits. Else a sentence, the caller's. */
char *live_version_why_not_on(
    const struct snapshot *s, const char *group, const char *service, const char *host);

#endif
