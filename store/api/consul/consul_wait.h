/* Blocking queries. */
#ifndef DECREE_STORE_API_CONSUL_WAIT_H
#define DECREE_STORE_API_CONSUL_WAIT_H

#include "consul_request.h"

enum { CONSUL_WAIT_RANGES_MAX = 2 };

/* Reads the parameters `index` and `wait`. Returns NULL, or the text of the error. */
const char *consul_wait_parse(struct consul_request *r);
/* The index that the client has seen; 0 if the request must be answered now. */
int64_t consul_wait_index(const struct consul_request *r);
/* Returns false if the request must be answered now. Otherwise ends the attempt; the next begins
 * when a range has a change after the client's index and after `known`, or when the time is over.
 */
bool consul_wait(
    struct consul_request *r, const struct range_request *ranges, size_t n, int64_t known);
/* For the reply: the client's index if the wait has ended without a change, else r->revision. */
int64_t consul_wait_reply_index(const struct consul_request *r);
void consul_wake(struct consul_request *r);
/* The request has ended. */
void consul_wait_end(struct consul_request *r);

/* Call it twice in a second. */
void consul_waits_tick(struct consul *c);

#endif
