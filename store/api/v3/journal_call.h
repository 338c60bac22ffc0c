/* The calls that read the journal (proto/journal.proto). */
#ifndef DECREE_STORE_API_JOURNAL_CALL_H
#define DECREE_STORE_API_JOURNAL_CALL_H

#include "exchange.h"
#include "method.h"

/* Executes Log or Audit. The request lies in ex->arena. */
void journal_call(struct exchange *ex, const ProtobufCMessage *m);
/* Goes on with a call that has rpc.awaits_rights. */
void journal_call_search(struct exchange *ex);

#endif
