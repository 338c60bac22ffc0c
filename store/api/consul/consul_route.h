/* The beginning and the end of a request. */
#ifndef DECREE_STORE_API_CONSUL_ROUTE_H
#define DECREE_STORE_API_CONSUL_ROUTE_H

#include "consul_request.h"

#define CONSUL_PATH "/v1/"

/* Reads path and query, which are untrusted. The path begins with CONSUL_PATH. Calls the owner's
 * `again` for the first attempt, or `done` with an error. */
void consul_request_start(struct consul_request *r, struct bytes path, struct bytes query);
/* Cancels the request, and frees its memory. Allowed within `done`, and more than once. */
void consul_request_deinit(struct consul_request *r);

#endif
