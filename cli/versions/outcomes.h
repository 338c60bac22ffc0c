/* Notes what has become of each apply (version_keys.h). The writes only inform, so a failure is
 * silent. They also happen after Ctrl-C. */
#ifndef DECREE_CLI_OUTCOMES_H
#define DECREE_CLI_OUTCOMES_H

#include "versions.h"

/* Sends two operations in a txn. Each may be NULL. Outcomes as rpc_call. */
int notes_write(struct rpc *rpc, json_t *operation_consume, json_t *further_consume);

/* Both return a key, the caller's. */
char *outcome_key(int64_t version);
char *unwritten_key(int64_t time_ms);

/* Gives each record of versions_read its outcome. */
int outcomes_read(struct rpc *rpc, struct versions *v, struct err *reterr);
/* For notes_write, the caller's. */
json_t *outcome_operation(int64_t version, enum version_outcome outcome);

/* The range of these applies, the newest first; the caller's. */
json_t *unwritten_request(void);
/* pairs: the "kvs" of its reply. */
void unwritten_take(struct versions *ret, const json_t *pairs);
/* Fills in `after`. Keeps the last VERSIONS_KEPT entries. further: an operation, or NULL. */
void unwritten_write(struct rpc *rpc, struct version_record record, json_t *further_consume);
/* The same for a restart. */
void restarts_write(struct rpc *rpc, struct version_record record, json_t *further_consume);
/* Notes in the record of a running apply or restart that this user has ended it now. The ended
 * command cannot do so: it does not know the user, and may be dead. `running.revision` is the
 * mod_revision of the record, and nothing is written if the record has changed since. */
void unwritten_note_stop(struct rpc *rpc, struct version_record running);
/* This version has been applied again with success, so the last failure is history. The array
 * has further operations, which share the round trip. */
void unwritten_resolve(struct rpc *rpc, int64_t version, json_t *further_consume);

/* A put, the caller's. part: VERSIONS_REPORT_DIFF or VERSIONS_REPORT_HOSTS. */
json_t *report_operation(int64_t time_ms, const char *part, const char *text);
/* The operation of a txn that deletes both parts, the caller's. */
json_t *report_deletion(int64_t time_ms);

#endif
