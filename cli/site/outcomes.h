/* What has become of each apply. Earlier releases take the newest entry of VERSIONS_LOG for the
 * present version, so both kinds have keys of their own:
 *
 *     VERSIONS_OUTCOMES NUMBER   the name of an outcome (fleet/version_outcome.h)
 *     VERSIONS_UNWRITTEN TIME    the record of an apply that has written nothing
 *     VERSIONS_RESTARTS TIME     the same for `decree restart`
 *
 * The writes only inform, so a failure is silent. They also happen after Ctrl-C. */
#ifndef DECREE_CLI_OUTCOMES_H
#define DECREE_CLI_OUTCOMES_H

#include "versions.h"

#define VERSIONS_OUTCOMES SITE_VERSIONS "outcomes/"
#define VERSIONS_UNWRITTEN SITE_VERSIONS "unwritten/"
#define VERSIONS_RESTARTS SITE_VERSIONS "restarts/"

/* Both return a key, the caller's. */
char *outcome_key(int64_t version);
char *unwritten_key(int64_t time_ms);

/* Gives each record of versions_read its outcome. */
int outcomes_read(struct rpc *rpc, struct versions *v, struct err *reterr);
void outcome_write(struct rpc *rpc, int64_t version, enum version_outcome outcome);

/* The newest first. *ret is the caller's in each case. */
int unwritten_read(struct rpc *rpc, struct versions *ret, struct err *reterr);
/* Fills in `after`. Keeps the last VERSIONS_KEPT entries. */
void unwritten_write(struct rpc *rpc, int64_t time_ms, struct version_record record);
/* The same two for restarts. */
int restarts_read(struct rpc *rpc, struct versions *ret, struct err *reterr);
void restarts_write(struct rpc *rpc, struct version_record record);
/* Whether an apply has failed since this version, and no revert has heeded the failure. spends: the
 * caller heeds it now. */
bool unwritten_take(struct rpc *rpc, int64_t version, bool spends);

#endif
