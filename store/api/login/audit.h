/* Adds to the journal what only the API server knows: refusals, and the users behind changes of the
 * members. The functions do nothing if the journal is off. */
#ifndef DECREE_STORE_API_AUDIT_H
#define DECREE_STORE_API_AUDIT_H

#include "exchange.h"
#include "store.h"

/* A request for these keys fails. Records it if the code is about a login or about rights. */
void audit_refusal(struct exchange *ex, int code, struct bytes key, struct bytes range_end);
/* The same with the keys of the call. */
void audit_failed_call(struct exchange *ex, const struct store_call *c, int code);
/* The call has succeeded. Records it if it has changed the members. */
void audit_reply(struct exchange *ex, const struct store_call *c, const struct store_reply *reply);

#endif
