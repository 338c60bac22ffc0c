/* Reads and changes the marks of secret keys. */
#ifndef DECREE_CLI_SECRET_MARKS_H
#define DECREE_CLI_SECRET_MARKS_H

#include "rpc.h"
#include "secret_keys.h"

/* Appends the marks, for secret_is_marked. Works without a leader. Outcomes as rpc_call. */
int secret_marks_read(struct rpc *rpc, struct strbuf *ret, struct err *reterr);
/* Can this prefix be a mark? Returns 0, or -EINVAL with a text. */
int secret_marks_check(const char *prefix, struct err *reterr);
/* Checks the prefix, and marks it. Writes nothing if it is a mark already. Outcomes as rpc_call. */
int secret_marks_add(struct rpc *rpc, const char *prefix, struct err *reterr);
/* The same outcomes, or CMD_SAID_NO if the prefix is no mark. */
int secret_marks_remove(struct rpc *rpc, const char *prefix, struct err *reterr);

#endif
