/* Asks gRPC's standard health service (grpc.health.v1). Private to the probe. */
#ifndef DECREE_CLIENT_HEALTH_GRPC_H
#define DECREE_CLIENT_HEALTH_GRPC_H

#include "http.h"

struct health_grpc;

typedef void (*health_grpc_cb)(void *data, bool is_serving, const char *text);

/* Keeps the pointer `service`. */
struct health_grpc *health_grpc_new(
    uv_loop_t *loop, const char *service, bool uses_tls, health_grpc_cb on_answer, void *data);
/* On a new connection, which `http` describes with an http:// URL. on_answer follows once, later.
 * Not allowed in on_answer. */
void health_grpc_ask(struct health_grpc *g, struct v3_http_spec http);
/* No answer follows. NULL is accepted. */
void health_grpc_cancel(struct health_grpc *g);
/* After health_grpc_cancel, and not in on_answer. The loop must run once more. NULL is accepted;
 * returns NULL. */
struct health_grpc *health_grpc_free(struct health_grpc *g);

#endif
