/* Shared by the three files of a call: rpc.c receives requests, rpc_call.c has the store execute
 * them, rpc_reply.c sends replies and ends the call. */
#ifndef DECREE_STORE_API_RPC_IMPL_H
#define DECREE_STORE_API_RPC_IMPL_H

#include "api_impl.h"
#include "rpc.h"

#define NO_SPACE_ADVICE "run `decree compact`, and delete keys if that is not enough"

/* ---- rpc.c ---- */

/* The call may live long: keeps its user, and frees ex->arena with the headers. */
void rpc_start_stream(struct exchange *ex);

/* ---- rpc_call.c ---- */

/* Submits ex->rpc.call, which decode_request has filled in from this arena. */
void rpc_call_decoded(struct exchange *ex, const struct arena *arena, size_t bytes);
/* Submits the request m to the store, and later sends the reply. The call borrows m, and memory
 * from arena. bytes: size of the encoded request. */
void rpc_call_store(
    struct exchange *ex, const ProtobufCMessage *m, struct arena *arena, size_t bytes);
/* Submits ex->rpc.call on behalf of its user. */
void rpc_submit(struct exchange *ex);
/* The reply found no room: the service resumes the request later. The store must have ended or
 * cancelled the call. */
void rpc_postpone(struct exchange *ex, size_t bytes, bool conn_is_full);
/* True for a call without effect, which may be repeated or refused at any time. */
bool rpc_call_is_read(const struct store_call *call);

/* ---- rpc_reply.c ---- */

/* Moves the call to its next state. Calls in RPC_CALLING are counted by the connection. */
void rpc_set_state(struct exchange *ex, enum rpc_state state);
/* Frees everything which works for the call: the store call, watches, a snapshot, waiting parts. */
void rpc_release(struct exchange *ex);
/* Counts the end of the call with this gRPC status, for /metrics. */
void rpc_count_end(struct exchange *ex, int status);

/* The reply comes in parts from now on. expected: estimated size of the complete reply. */
void rpc_parts_begin(struct exchange *ex, size_t expected);
/* Forgets all parts so far. */
void rpc_parts_drop(struct exchange *ex);
void rpc_parts_add(struct exchange *ex, const struct store_part *part);
/* Sends the complete reply and ends the call. */
void rpc_parts_send(struct exchange *ex, const struct store_reply *reply);

/* The counters of the call's method, for /metrics. The method must be known. */
static inline struct method_counters *rpc_counters(const struct exchange *ex)
{
    return &ex->api->counters.methods[ex->rpc.method - methods];
}

#endif
