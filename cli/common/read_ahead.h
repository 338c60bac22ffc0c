/* Ranges that a single txn has read for later calls, which then need no round trip. */
#ifndef DECREE_CLI_READ_AHEAD_H
#define DECREE_CLI_READ_AHEAD_H

#include "v3.h"

struct range_ahead {
    const char *key; /* with a slash at its end: a prefix */
    bool keys_only;
};

/* Begin with {0}. */
struct read_ahead {
    json_t *requests, *responses, *header; /* owned */
};

/* Drops all earlier ranges, and returns the txn for these, the caller's. */
json_t *read_ahead_begin(struct read_ahead *a, const struct range_ahead *ranges, size_t n);
/* reply: of this txn; NULL after a failure. */
void read_ahead_keep(struct read_ahead *a, const json_t *reply);
/* Returns the reply to a plain range, or to a txn of plain ranges, the caller's. NULL: the store
 * must answer. Each range serves a single call, so a command that looks again gets news. */
json_t *read_ahead_answer(struct read_ahead *a, const char *path, const json_t *request);
void read_ahead_deinit(struct read_ahead *a);

#endif
