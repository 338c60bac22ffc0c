/* Forgets the hosts that have been silent for as long as their token allows (fleet_keys.h), as
 * `decree hosts forget` does. */
#ifndef DECREE_STORE_API_HOST_EXPIRY_H
#define DECREE_STORE_API_HOST_EXPIRY_H

#include "deadline.h"
#include "store.h"

struct host_expiry;

/* Both arguments must outlive the result. */
struct host_expiry *host_expiry_new(struct store *store, struct deadlines *deadlines);
/* NULL is accepted; returns NULL. */
struct host_expiry *host_expiry_free(struct host_expiry *x);

#endif
