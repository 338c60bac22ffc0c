/* From a decoded protobuf message to a call of the store. gRPC and JSON use it alike, since the
 * JSON gateway makes the same messages from text (json_proto.h). The store checks what the request
 * means. */
#ifndef DECREE_STORE_API_DECODE_H
#define DECREE_STORE_API_DECODE_H

#include <protobuf-c/protobuf-c.h>

#include "arena.h"
#include "store.h"

static inline struct bytes decode_bytes(ProtobufCBinaryData b)
{
    return bytes_make(b.data, b.len);
}

/* Fills in call->kind and the request. m is the request message of a method with this kind
 * (method.c), and call is all zeros. The call borrows bytes from m, and arrays from arena.
 * DECREE_EBAD_REQUEST for an unknown number in an enum, DECREE_ETOO_LARGE if the arena is full. */
int decode_request(
    enum store_kind kind, const ProtobufCMessage *m, struct arena *arena, struct store_call *call);

#endif
