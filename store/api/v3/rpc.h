/* The service for calls of the gRPC and JSON APIs. Both formats share everything between decoding
 * the request and encoding the reply. */
#ifndef DECREE_STORE_API_RPC_H
#define DECREE_STORE_API_RPC_H

#include "exchange.h"
#include "proto_write.h"

extern const struct service rpc_service;

/* Sends a response message and frees w. Ends the call, unless the method streams its replies. */
void rpc_send(struct exchange *ex, struct pbw *w);
/* The same for a watch response with events. w has all other fields. Between the two calls the
 * caller appends the events to ex->out: so many bytes for gRPC, and with commas for JSON. */
void rpc_begin_events(struct exchange *ex, struct pbw *w, size_t bytes);
void rpc_end_events(struct exchange *ex);

/* Ends the call. GRPC_OK ends a stream without an error. Copies text, which may be NULL. */
void rpc_end(struct exchange *ex, int grpc_status, const char *text);
/* Ends the call with the gRPC status and the text of an error code (err.h). */
void rpc_fail(struct exchange *ex, int code);
/* Ends a change of the members that was refused, because these voters do not answer. */
void rpc_fail_silent(struct exchange *ex, struct bytes silent);

/* Ends a stream or a waiter for a lock, which has no end of its own, because the process stops. */
void rpc_stop_stream(struct exchange *ex);
/* Ends a stream and drops its output, which may contain events that the user may not see any more.
 * The client watches again what it still may. */
void rpc_cut_off(struct exchange *ex);

#endif
