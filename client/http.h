/* HTTP/1.1 requests, and bare connections for HTTP/2, on a libuv loop, by libcurl. Nothing blocks,
 * and no callback runs inside a call of these functions. */
#ifndef DECREE_CLIENT_HTTP_H
#define DECREE_CLIENT_HTTP_H

#include <uv.h>

#include "address.h"
#include "buf.h"

enum {
    /* An endpoint must not use up the time of the endpoints after it. */
    V3_HTTP_CONNECT_MS = 2000,
    /* A name lookup counts in no other limit. The resolver waits 5 s for each dead name server,
     * and again for each search domain. */
    V3_HTTP_LOOKUP_MS = 30 * 1000,
    /* The kernel closes the connection when the other host has been silent for so long. */
    V3_HTTP_DEAD_PEER_MS = 10000,
};

#define V3_HTTP_LATE "no answer in time"
#define V3_HTTP_OTHER_NAME "the server's certificate is not valid for this host name or address"
#define V3_HTTP_OTHER_CA "the server's certificate is not signed by a known CA"
#define V3_HTTP_CLOSED "the member has closed the connection"

struct v3_http;
struct v3_http_request;

struct v3_http_result {
    const char *error;      /* reason why there is no complete answer; NULL when there is one */
    bool answered;          /* a server has answered, perhaps only with an error of TLS */
    bool sent;              /* the request left this host, at least in part */
    bool too_large;         /* the answer was longer than body_max */
    bool is_other_protocol; /* the server does not speak this version of HTTP */
    bool is_unreachable;    /* no connection came about */
    bool is_untrusted;      /* the server's certificate has failed the check */
    const char *library_error; /* as `error`, without advice that fits only a store */
    long status;            /* HTTP status, 0 when none came */
    struct bytes body;      /* without the bytes that on_data has used */
    const struct v3_http_request *request;
};

/* A header of the answer, or NULL. Valid until the next call, or the end of on_done. */
const char *v3_http_header(const struct v3_http_result *result, const char *name);

struct v3_http_spec {
    const char *url;         /* http://host:port/path */
    const char *unix_socket; /* connect to this socket instead of the url's host; NULL = do not */
    const char *proxy;       /* the socket of a SOCKS proxy, which also looks names up; or NULL */
    const struct tls_files *tls; /* for https:// */
    const char *token;           /* for the header Authorization, copied; NULL = none */
    const char *ca_dir;          /* further CAs, as `openssl rehash` names them; or NULL */
    const char *connect_to;      /* HOST:PORT instead of the url's, which TLS verifies; or NULL */
    const char *method;          /* NULL: POST with a body, else GET */
    const char *const *headers;  /* further "Name: value", NULL-ended, copied; or NULL */
    const char *body;            /* JSON, copied; or NULL */
    size_t body_len;             /* if it is not 0, the body is any bytes, of no stated type */
    size_t body_max;             /* of the answer, as far as it is unused */
    bool shares_body_max;        /* with all answers under way; a short answer always fits */
    uint64_t timeout_ms;         /* for the whole answer; with on_data, for its first bytes */
    bool limits_silence;         /* timeout_ms begins anew whenever bytes flow */
    bool limits_all;             /* timeout_ms is the only limit, from the end of the lookup on */
    bool is_name;                /* the url's host needs a lookup */
    /* Never send the request twice. libcurl repeats a request when a kept connection turns out to
     * be dead, so this option opens a new connection. */
    bool once;
    bool never_repeats; /* the same on a kept connection: the request fails with the connection */
    bool closes; /* the connection, after the answer */
    /* Gets all unused bytes of the answer so far. Returns how many it has used, or SIZE_MAX when it
     * has aborted this request. NULL keeps all for on_done. */
    size_t (*on_data)(void *data, struct bytes arrived);
    /* If set, there is no request, and on_done runs only if connecting fails. Poll fd for
     * v3_http_send and v3_http_receive, until v3_http_abort or v3_http_free closes it. */
    void (*on_connected)(void *data, int fd);
    /* Runs once, unless v3_http_abort came first. The request is gone then. */
    void (*on_done)(void *data, const struct v3_http_result *result);
    void *data;
};

struct v3_http *v3_http_new(uv_loop_t *loop);
/* Keeps so many connections, busy or idle. Else libcurl keeps four for each request under way, and
 * closes most of them in each pause between two bursts. */
void v3_http_keep_connections(struct v3_http *h, unsigned n);
/* Ends all requests without their callbacks; the memory goes when the loop has closed its handles.
 * NULL is accepted; returns NULL. */
struct v3_http *v3_http_free(struct v3_http *h);

struct v3_http_request *v3_http_start(struct v3_http *h, const struct v3_http_spec *spec);
/* No callback follows. Allowed in any callback except on_done of the same request. */
void v3_http_abort(struct v3_http_request *r);

/* After on_connected. Both return the number of bytes. With 0, either the socket is not ready, or
 * *ret_failure has an error, which is valid until the next call. */
size_t v3_http_send(struct v3_http_request *r, struct bytes b, struct v3_http_result *ret_failure);
size_t v3_http_receive(
    struct v3_http_request *r, void *to, size_t room, struct v3_http_result *ret_failure);

#endif
