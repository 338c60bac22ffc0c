/* What has become of each apply. Earlier releases take the newest entry of VERSIONS_LOG for the
 * present version, so both kinds have keys of their own:
 *
 *     VERSIONS_OUTCOMES NUMBER   as in `arrival`: "arrived", "refused", "held" or "timeout"
 *     VERSIONS_UNWRITTEN TIME    JSON: "time_ms", "author", "message", "changes", "outcome",
 *                                "after": the version that stayed; "spent": a revert has heeded it
 *
 * The writes only inform, so a failure is silent. They also happen after Ctrl-C. */
#ifndef DECREE_CLI_OUTCOMES_H
#define DECREE_CLI_OUTCOMES_H

#include "versions.h"

#define VERSIONS_OUTCOMES SITE_VERSIONS "outcomes/"
#define VERSIONS_UNWRITTEN SITE_VERSIONS "unwritten/"

/* Both return a key, the caller's. */
char *outcome_key(int64_t version);
char *unwritten_key(uint64_t time_ms);

/* Adds "outcome" to each record of versions_read; "unknown" if there is none. */
int outcomes_read(struct rpc *rpc, json_t *records, struct err *reterr);
void outcome_write(struct rpc *rpc, int64_t version, const char *outcome);
/* The newest record from this position on that no host has refused; or NULL. */
const json_t *outcomes_last_good(const json_t *records, size_t from);

struct unwritten {
    const char *outcome; /* "refused", "interrupted" or "failed" */
    bool is_spent;
};

/* An array, the caller's, the newest first. */
int unwritten_read(struct rpc *rpc, json_t **ret, struct err *reterr);
/* Completes the record. Keeps the last VERSIONS_KEPT entries. */
void unwritten_write(struct rpc *rpc, uint64_t time_ms, json_t *record, struct unwritten u);
/* Whether an apply has failed since this version, and no revert has heeded that. spends: now one
 * has. */
bool unwritten_take(struct rpc *rpc, int64_t version, bool spends);

#endif
