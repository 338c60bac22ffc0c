/* A request's call in the store. A request has at most one call at a time, in its own state. */
#ifndef DECREE_STORE_API_CORE_API_CALL_H
#define DECREE_STORE_API_CORE_API_CALL_H

#include "api_env.h"

#define NO_SPACE_ADVICE "run `decree compact`, and delete keys if that is not enough"

/* Submits the call within the shares of the connection and its address, and sets PHASE_CALLING. The
 * call's `cb` must first set another phase, usually PHASE_REPLYING. */
void api_call_submit(struct exchange *ex, struct store_call *call);
/* The request ends: cancels the call if it is in the store, and calls intake_release. */
void api_call_release(struct exchange *ex, struct store_call *call);
/* True for a call without effect, which may be repeated or refused at any time. */
bool api_call_is_read(const struct store_call *call);
/* Returns DECREE_EBAD_PEER_URLS if a cluster with its own CA would get a peer URL without TLS, with
 * which no member can start. Else 0. */
int api_call_check_urls(const struct exchange *ex, const struct store_call *call);

#endif
