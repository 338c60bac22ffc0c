/* Checks protobuf messages before protobuf-c decodes them. protobuf-c recurses into nested messages
 * without a limit and allocates memory for each field, so a hostile message could exhaust both
 * (T13). */
#ifndef DECREE_STORE_API_PROTO_GUARD_H
#define DECREE_STORE_API_PROTO_GUARD_H

#include <protobuf-c/protobuf-c.h>

#include "arena.h"

enum proto_guard_result {
    PROTO_OK,
    PROTO_MALFORMED, /* not a protobuf message: cut off, with groups, or with field number 0 */
    PROTO_TOO_DEEP,  /* more than PROTO_DEPTH_MAX nested messages */
    PROTO_TOO_MANY,  /* more fields than allowed; proto_decode allows scale * PROTO_FIELDS_MAX */
};

/* Checks b as a message of this type. Counts unknown fields, but does not look into them. */
enum proto_guard_result proto_guard(
    const ProtobufCMessageDescriptor *type, struct bytes b, unsigned fields_max);

/* Checks b and decodes it into *ret, with memory from arena only; free the arena, not the message.
 * PROTO_MALFORMED also if the arena is full. */
enum proto_guard_result proto_decode(const ProtobufCMessageDescriptor *type, struct bytes b,
    unsigned scale, struct arena *arena, ProtobufCMessage **ret);

#endif
