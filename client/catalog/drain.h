/* Takes an announced instance out of the catalog before its program reloads or restarts, and waits
 * until the proxies have let its requests end. The last healthy instance of a service stays. */
#ifndef DECREE_CLIENT_DRAIN_H
#define DECREE_CLIENT_DRAIN_H

#include "announcer.h"

struct drain;

/* Returns NULL if the catalog lacks a healthy instance with this spec, so that nothing is to be
 * done. Else on_over follows once, later: after wait_ms, or when the instance cannot leave. */
struct drain *drain_begin(struct announcer *a, const struct announce_spec *spec, uint64_t wait_ms,
    void (*on_over)(void *data), void *data);
/* True for NULL. */
bool drain_is_over(const struct drain *d);
/* The instance returns with the next result of its check. No callback follows. Call it before the
 * announcer ends. NULL is accepted; returns NULL. */
struct drain *drain_end(struct drain *d);

#endif
