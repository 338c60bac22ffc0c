/* Tells the drain of the whole host (host_drain.h) what it must know about the host's services:
 * which of them take the host out, whether these work, and which URLs and proxies they have. */
#ifndef DECREE_AGENT_SERVICE_DRAINS_H
#define DECREE_AGENT_SERVICE_DRAINS_H

#include "service_set.h"

/* The set must have its members `o`, `source` and `runners`. */
struct host_drain_env service_drains_env(struct service_set *set);

/* Returns whether the program of this service is known not to work. */
bool service_drains_is_down(const struct runner *r);

#endif
