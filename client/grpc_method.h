/* The gRPC methods behind the paths of etcd's JSON gateway. Private to the client. */
#ifndef DECREE_CLIENT_GRPC_METHOD_H
#define DECREE_CLIENT_GRPC_METHOD_H

#include <protobuf-c/protobuf-c.h>

struct grpc_method {
    const char *json_path, *path;
    const ProtobufCMessageDescriptor *request, *response;
    bool streams_replies; /* the gateway puts each reply into {"result": ...} */
    bool stays_open;      /* etcd's gRPC proxy ends a watch when the requests end */
};

/* Returns NULL for Decree's own calls: each member serves them as JSON. */
const struct grpc_method *grpc_method_find(const char *json_path);

#endif
