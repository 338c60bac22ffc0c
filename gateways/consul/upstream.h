/* A request to a member, with the credentials of the caller and never with the gateway's own: every
 * user of this host can reach the gateway's port. */
#ifndef DECREE_GATEWAY_UPSTREAM_H
#define DECREE_GATEWAY_UPSTREAM_H

#include "gateway.h"
#include "gateway_http.h"
#include "http.h"
#include "list.h"

enum { CALLERS_MAX = 2048 }; /* connections of clients; each blocking query holds one */

/* What all requests of a gateway share. */
struct upstreams {
    const struct gateway *gateway;
    struct v3_http *http; /* owned */
    struct list reads;    /* under way; they may be asked again */
    uv_timer_t timer;
    char *endpoint; /* owned; of the gateway's own client, at the last look */
};

void upstreams_init(struct upstreams *all, const struct gateway *g);
/* No request may be left. The memory must stay until the loop has run once more. */
void upstreams_deinit(struct upstreams *all);

/* Embedded by its owner, which sets the first block. All of it must stay until on_done. */
struct upstream {
    struct upstreams *all;
    struct gateway_request *caller; /* for its headers */
    const char *method, *target;
    struct bytes body;
    uint64_t timeout_ms; /* besides wait_ms */
    uint64_t wait_ms;    /* of a blocking query; else 0 */
    /* Gets the answer, or the failure of the last member. May free or start u again. */
    void (*on_done)(struct upstream *u, const struct v3_http_result *result);

    struct str_list members; /* that were not asked yet; the last is the next */
    struct v3_http_request *request;
    struct list link; /* in all->reads, while there is a request */
    char *member;     /* owned; of the request */
    uint64_t begin_ms;
};

void upstream_start(struct upstream *u);
/* No callback follows. A zeroed or finished request is accepted. */
void upstream_cancel(struct upstream *u);
/* Gives a member's answer to the caller. */
void upstream_relay(struct gateway_request *r, const struct v3_http_result *result);

#endif
