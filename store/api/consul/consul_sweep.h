/* Ends the sessions whose TTL is over or whose checks fail, and removes nodes that stay dead. */
#ifndef DECREE_STORE_API_CONSUL_SWEEP_H
#define DECREE_STORE_API_CONSUL_SWEEP_H

#include "consul_request.h"

enum { CONSUL_TICK_MS = 500 };

struct consul_sweep;

struct consul_sweep *consul_sweep_new(struct consul *c);
/* Accepts NULL, returns NULL. */
struct consul_sweep *consul_sweep_free(struct consul_sweep *x);
/* Call it every CONSUL_TICK_MS, with the milliseconds since 1970. */
void consul_sweep_tick(struct consul_sweep *x, uint64_t wall_ms);

#endif
