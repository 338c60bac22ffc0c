/* The calls of proto/trust.proto: tokens, certificates for joining hosts, a new CA. */
#ifndef DECREE_STORE_API_TRUST_CALLS_H
#define DECREE_STORE_API_TRUST_CALLS_H

#include "exchange.h"

/* Executes a request of METHOD_JOIN or METHOD_TRUST. The request lies in ex->arena. */
void trust_call(struct exchange *ex, ProtobufCMessage *m, size_t bytes);
/* Returns DECREE_EBAD_PEER_URLS if a cluster with its own CA would get a peer URL without TLS, with
 * which no member can start. Else 0. */
int trust_check_urls(const struct api *api, const struct store_call *call);

#endif
