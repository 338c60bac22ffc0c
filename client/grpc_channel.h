/* gRPC calls on a libuv loop. All calls to an endpoint share a channel: an HTTP/2 connection.
 * Nothing blocks, no call is sent twice, and no callback runs inside these functions. Private to
 * the client. */
#ifndef DECREE_CLIENT_GRPC_CHANNEL_H
#define DECREE_CLIENT_GRPC_CHANNEL_H

#include <jansson.h>

#include "grpc_method.h"
#include "http.h"
#include "list.h"

struct grpc_call;

struct grpc_channels {
    uv_loop_t *loop;
    struct list all;
};

struct grpc_spec {
    /* The url has no path. Only json_path uses its body and its callbacks. */
    struct v3_http_spec http;
    const struct grpc_method *method;
    json_t *body; /* a message, or an array of messages; copied */
    /* Both get answers and errors in the form of etcd's JSON gateway. on_message is NULL unless the
     * caller wants a stream, and returns false when it has aborted the call. */
    bool (*on_message)(void *data, json_t *answer);
    /* Runs once, unless the call is aborted before. The call is gone then. answer may be NULL. */
    void (*on_done)(void *data, const struct v3_http_result *result, json_t *answer);
    /* In place of the four members above: posts JSON to this route, a literal such as "/kv/range",
     * with the body and the callbacks of `http`. */
    const char *json_path;
};

void grpc_channels_init(struct grpc_channels *all, uv_loop_t *loop);
/* No call may be left. The loop must run once more. */
void grpc_channels_deinit(struct grpc_channels *all);
/* Closes the channels without calls. Not allowed in a callback. */
void grpc_channels_close_idle(struct grpc_channels *all);

struct grpc_call *grpc_channels_call(struct grpc_channels *all, const struct grpc_spec *spec);
/* For a method that stays open. */
void grpc_channels_send(struct grpc_call *call, json_t *message);
/* No callback follows. Allowed in any callback except on_done of the same call. */
void grpc_channels_abort(struct grpc_call *call);

#endif
