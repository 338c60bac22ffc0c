/* The calls of proto/trust.proto: tokens, certificates for joining hosts, a new CA. */
#ifndef DECREE_STORE_API_TRUST_CALLS_H
#define DECREE_STORE_API_TRUST_CALLS_H

#include "exchange.h"
#include "method.h"

/* Executes a request of METHOD_JOIN or METHOD_TRUST. The request lies in ex->arena. */
void trust_call(struct exchange *ex, ProtobufCMessage *m, size_t bytes);

#endif
