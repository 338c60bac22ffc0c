/* The API server: gRPC over HTTP/2, the JSON gateway, /version, /health, /livez, /readyz and
 * /metrics, all on the same port. It decodes requests into calls of the store (store.h) and encodes
 * the replies. It runs in the loop's thread. */
#ifndef DECREE_STORE_API_API_H
#define DECREE_STORE_API_API_H

#include <uv.h>

#include "api_options.h"
#include "bound_socket.h"
#include "store.h"

struct api;

/* The store must live until api_stop's callback, and so must the result. options may be NULL. */
struct api *api_new(uv_loop_t *loop, struct store *store, const struct api_options *options);

/* What a listener serves: everything, or only pages such as /metrics and /health.
 * API_ALL_SCHEMES serves everything, and also plain HTTP on a port with TLS. */
enum api_part { API_ALL, API_ALL_SCHEMES, API_PAGES };

/* Listens on a socket of bound_socket_open, with TLS if its URL begins with https://. Returns 0 or
 * -errno with a text; the socket is taken over in both cases. api_stop removes the file of a unix
 * socket. */
int api_listen(
    struct api *api, struct bound_socket *socket_consume, enum api_part part, struct err *reterr);

/* For tests. */
struct http_server *api_http(struct api *api);

/* options.tls has read its files again: ends connections whose certificates are no longer valid,
 * during the next iterations. */
void api_recheck_certificates(struct api *api);

/* Sends the replies which are ready, with one write for each connection, and submits requests which
 * had to wait. The caller runs it in each iteration of the loop, right before the loop sleeps,
 * until api_stop's callback. Returns true if there is more to do: the loop must not sleep. */
bool api_flush(struct api *api);

/* Stops listening, ends streams, and lets other calls go on for up to STOP_GRACE_MS. Then closes
 * all connections, frees the API server and calls cb once. The store must still answer calls until
 * then. */
void api_stop(struct api *api, void (*cb)(void *data), void *data);

#endif
