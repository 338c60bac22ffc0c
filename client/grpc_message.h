/* The messages of a gRPC call, from and to the JSON objects of v3.h. Private to the client. */
#ifndef DECREE_CLIENT_GRPC_MESSAGE_H
#define DECREE_CLIENT_GRPC_MESSAGE_H

#include <jansson.h>
#include <protobuf-c/protobuf-c.h>

#include "buf.h"

/* Appends the message with its prefix. Fields have their names from the .proto file. */
void grpc_message_write(const ProtobufCMessageDescriptor *type, json_t *object, struct strbuf *out);
/* Takes the first message out of *in, which is not trusted. *ret is the caller's. Returns 0,
 * -EAGAIN while bytes are missing, -EMSGSIZE beyond bytes_max, or -EBADMSG. */
int grpc_message_read(
    const ProtobufCMessageDescriptor *type, struct bytes *in, size_t bytes_max, json_t **ret);

#endif
