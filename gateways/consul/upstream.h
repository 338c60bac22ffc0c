/* A request to a member, with the credentials of the caller and never with the gateway's own: every
 * user of this host can reach the gateway's port. */
#ifndef DECREE_GATEWAY_UPSTREAM_H
#define DECREE_GATEWAY_UPSTREAM_H

#include "gateway.h"
#include "gateway_http.h"
#include "http.h"

/* Embedded by its owner, which sets the first block. All of it must stay until on_done. */
struct upstream {
    const struct gateway *gateway;
    struct v3_http *http;
    struct gateway_request *caller; /* for its headers */
    const char *method, *target;
    struct bytes body;
    uint64_t timeout_ms;
    /* Gets the answer, or the failure of the last member. May free or start u again. */
    void (*on_done)(struct upstream *u, const struct v3_http_result *result);

    struct str_list members; /* that were not asked yet; the last is the next */
    struct v3_http_request *request;
};

void upstream_start(struct upstream *u);
/* No callback follows. A zeroed or finished request is accepted. */
void upstream_cancel(struct upstream *u);
/* Gives a member's answer to the caller. */
void upstream_relay(struct gateway_request *r, const struct v3_http_result *result);

#endif
