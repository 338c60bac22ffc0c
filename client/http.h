/* HTTP/1.1 requests on a libuv loop, by libcurl. Nothing blocks, and no callback runs inside a call
 * of these functions. Private to the client. */
#ifndef DECREE_CLIENT_HTTP_H
#define DECREE_CLIENT_HTTP_H

#include <uv.h>

#include "address.h"
#include "buf.h"

enum {
    /* An endpoint must not use up the time of the endpoints after it. */
    V3_HTTP_CONNECT_MS = 2000,
    /* The kernel closes the connection when the other host has been silent for so long. */
    V3_HTTP_DEAD_PEER_MS = 10000,
};

struct v3_http;
struct v3_http_request;

struct v3_http_result {
    const char *error; /* reason why there is no complete answer; NULL when there is one */
    bool answered;     /* a server has answered, perhaps only with an error of TLS */
    bool sent;         /* the request left this host, at least in part */
    bool too_large;    /* the answer was longer than body_max */
    long status;       /* HTTP status, 0 when none came */
    struct bytes body; /* without the bytes that on_data has used */
};

struct v3_http_spec {
    const char *url;         /* http://host:port/path */
    const char *unix_socket; /* connect to this socket instead of the url's host; NULL = do not */
    const struct tls_files *tls; /* for https:// */
    const char *token;           /* for the header Authorization, copied; NULL = none */
    const char *body;            /* JSON, copied */
    size_t body_max;             /* of the answer, as far as it is unused */
    uint64_t timeout_ms;         /* for the whole answer; with on_data, for its first bytes */
    /* Never send the request twice. libcurl repeats a request when a kept connection turns out to
     * be dead, so this option opens a new connection. */
    bool once;
    bool closes; /* the connection, after the answer */
    /* Gets all unused bytes of the answer so far. Returns how many it has used, or SIZE_MAX when it
     * has aborted this request. NULL keeps all for on_done. */
    size_t (*on_data)(void *data, struct bytes arrived);
    /* Runs once, unless v3_http_abort came first. The request is gone then. */
    void (*on_done)(void *data, const struct v3_http_result *result);
    void *data;
};

struct v3_http *v3_http_new(uv_loop_t *loop);
/* Ends all requests without their callbacks; the memory goes when the loop has closed its handles.
 * NULL is accepted; returns NULL. */
struct v3_http *v3_http_free(struct v3_http *h);

struct v3_http_request *v3_http_start(struct v3_http *h, const struct v3_http_spec *spec);
/* No callback follows. Allowed in any callback except on_done of the same request. */
void v3_http_abort(struct v3_http_request *r);

#endif
