/* A request on Consul's port of this host. It is answered here (local_api.c), or by a member. Each
 * function that replies also frees the call. */
#ifndef DECREE_GATEWAY_LOCAL_CALL_H
#define DECREE_GATEWAY_LOCAL_CALL_H

#include "list.h"
#include "local_host.h"
#include "upstream.h"

struct local_api {
    const struct gateway *gateway;
    struct local_host host;
    struct upstreams upstreams;
    json_t *permits;     /* owned; the times "granted" and "end" of each permit, by its digest */
    struct list writing; /* calls that wait for the store */
    bool had_trouble;    /* with the store, as last logged */
    uint64_t n_requests, n_passed_on;
};

struct local_call {
    struct local_api *api;
    struct gateway_request *request;
    const char *path; /* decoded */
    const char *id;   /* the end of the path */
    struct arena arena;
    struct upstream upstream;
    const char *permit; /* that a member is asked for */
    struct list link;   /* in `writing` */
    char *key;          /* owned; that is being written, or NULL */
};

/* For gateway_http.h and catalog_writer.h; data is the API. */
void local_api_on_request(void *data, struct gateway_request *r);
void local_api_on_written(void *data, const char *key, const struct v3_reply *reply);
/* Finds the call's handler, and runs it. */
void local_api_serve(struct local_call *c);

/* A decoded parameter, which lives as long as the call; or NULL. */
const char *local_call_param(struct local_call *c, const char *name);
/* Returns whether a member answers a GET of this path by the caller with 200. After false the
 * handler must return: the call is then refused, or served again from its beginning. */
_printf_(2, 3) bool local_call_may(struct local_call *c, const char *fmt, ...);

_printf_(3, 4) void local_call_fail(struct local_call *c, int status, const char *fmt, ...);
void local_call_reply(struct local_call *c, json_t *value_consume);
void local_call_reply_as(struct local_call *c, int status, json_t *value_consume);
/* Replies with 200 when the store has the owner's record, or turns out to be away. At once if owner
 * is NULL. */
void local_call_reply_written(struct local_call *c, const char *owner);
/* With local_call_relay as on_done, the caller gets the answer of the member. */
void local_call_pass_on(
    struct local_call *c, void (*on_done)(struct upstream *u, const struct v3_http_result *result));
void local_call_relay(struct upstream *u, const struct v3_http_result *result);
/* After a reply by gateway_http.h. */
void local_call_free(void *call);

#endif
