/* Translates between JSON and protobuf messages, by the rules of etcd's JSON gateway. protobuf-c's
 * descriptors drive it, so there is no code for single messages.
 *
 * To protobuf: bytes are strict base64, 64-bit integers are numbers or strings, enums are names or
 * numbers. Fields have the name from the .proto file or its camelCase form. null means absent, and
 * unknown fields are ignored. Duplicate keys, more than JSON_DEPTH_MAX levels or JSON_VALUES_MAX
 * values, and invalid UTF-8 are refused.
 *
 * To JSON: fields with the value zero are absent, and 64-bit integers are strings. */
#ifndef DECREE_STORE_API_JSON_PROTO_H
#define DECREE_STORE_API_JSON_PROTO_H

#include <protobuf-c/protobuf-c.h>

#include "arena.h"
#include "buf.h"
#include "err.h"
#include "proto_write.h"

/* Parses text into a message of this type, in memory from arena. Empty text gives an empty message.
 * DECREE_EBAD_REQUEST with a text for the client, DECREE_ETOO_LARGE if the arena is full.
 * `scale` multiplies the limits on values and fields. */
int json_to_proto(const ProtobufCMessageDescriptor *type, struct bytes text, unsigned scale,
    struct arena *arena, ProtobufCMessage **ret, struct err *reterr);

/* Appends a message as JSON. wire must come from our own encoder (encode.h). */
void json_from_proto(const ProtobufCMessageDescriptor *type, struct bytes wire, struct strbuf *out);
/* Appends the fields of a message with marks (proto_write.h), without the outer braces.
 * - A shared value goes to `before`, with all of `out` in front of it, and is coded later.
 * - A marked list gets its name and brackets. The gap's `at` is the position between them, in out.
 * A message has only one of the two kinds. `before` may be NULL for the second. */
void json_fields_from_pbw(const ProtobufCMessageDescriptor *type, const struct pbw *w,
    struct segq *before, struct strbuf *out);

/* Appends a quoted and escaped string. */
void json_quote(struct strbuf *out, struct bytes text);

#endif
