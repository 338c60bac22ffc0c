/* Notes what has become of each apply (version_keys.h). The writes only inform, so a failure is
 * silent. They also happen after Ctrl-C. */
#ifndef DECREE_CLI_OUTCOMES_H
#define DECREE_CLI_OUTCOMES_H

#include "versions.h"

/* Both return a key, the caller's. */
char *outcome_key(int64_t version);
char *unwritten_key(int64_t time_ms);

/* Gives each record of versions_read its outcome. */
int outcomes_read(struct rpc *rpc, struct versions *v, struct err *reterr);
void outcome_write(struct rpc *rpc, int64_t version, enum version_outcome outcome);

/* Adds the reads of the next two functions. */
void unwritten_want(struct read_list *reads);
/* The newest first. *ret is the caller's in each case. */
int unwritten_read(struct rpc *rpc, struct versions *ret, struct err *reterr);
/* Fills in `after`. Keeps the last VERSIONS_KEPT entries. */
void unwritten_write(struct rpc *rpc, int64_t time_ms, struct version_record record);
/* The same for a restart. */
void restarts_write(struct rpc *rpc, struct version_record record);
/* A rollback has heeded this failure, so the next rollback goes on. */
void unwritten_spend(struct rpc *rpc, const struct version_record *failure);
/* This version has been applied again with success, so the last failure is history. */
void unwritten_resolve(struct rpc *rpc, int64_t version);

/* part: VERSIONS_REPORT_DIFF or VERSIONS_REPORT_HOSTS. Outcomes as rpc_call. */
int report_write(struct rpc *rpc, int64_t time_ms, const char *part, const char *text);
/* The user who has written the diff, by the journal; or "". The caller's. */
char *report_read_writer(struct rpc *rpc, int64_t time_ms);
/* The same for a command that has written no diff yet. */
char *report_find_own_user(struct rpc *rpc, int64_t time_ms);
/* The operation of a txn that deletes both parts, the caller's. */
json_t *report_deletion(int64_t time_ms);

#endif
