/* Plain HTTP/1.1 with whole requests and replies, for a gateway's local ports. */
#ifndef DECREE_GATEWAY_HTTP_H
#define DECREE_GATEWAY_HTTP_H

#include "gateway_stream.h"

struct gateway_http;

/* Valid until its reply, or until on_abort returns. */
struct gateway_request {
    const char *method;
    const char *target; /* path and query, as they were sent */
    struct bytes body;
    /* A handler that replies later sets both. on_abort says that the client has gone. */
    void (*on_abort)(void *data);
    void *data;
};

struct gateway_http_spec {
    void (*on_request)(void *data, struct gateway_request *r);
    void *data;
    size_t connections_max;
    size_t body_bytes_max; /* a longer body gets 413 */
};

/* Takes the sockets over. */
struct gateway_http *gateway_http_new(
    uv_loop_t *loop, const struct gateway_sockets *sockets, const struct gateway_http_spec *spec);
/* Aborts open requests. The loop must run once more. NULL is accepted; returns NULL. */
struct gateway_http *gateway_http_free(struct gateway_http *h);

/* The value of the first header with this name, or NULL. It has no line break. */
const char *gateway_request_header(struct gateway_request *r, const char *name);
/* Each line of `headers` ends with \r\n. */
void gateway_reply(struct gateway_request *r, int status, const char *headers, struct bytes body);
_printf_(3, 4) void gateway_reply_text(struct gateway_request *r, int status, const char *fmt, ...);

#endif
