/* A service with `drain` and without `announce` takes its whole host out of the balancers. Decree
 * cannot see these balancers, so it decides from the health of the hosts whether another host still
 * serves requests. Pure.
 *
 * A balancer also needs some time to take a returned host back. With two hosts, the second host
 * would leave before the first gets requests again. So it gets DRAIN_LEAVES_LATER, and first waits
 * for the duration of `drain`. */
#ifndef DECREE_FLEET_DRAIN_ORDER_H
#define DECREE_FLEET_DRAIN_ORDER_H

#include <stddef.h>

enum drain_order { DRAIN_LEAVES, DRAIN_LEAVES_LATER, DRAIN_STAYS, DRAIN_ORDERS };

#define DRAIN_LAST_HOST_TEXT "no other host with this service is well"

/* Returns whether a host may leave. n_staying counts the other healthy hosts staying in, and
 * n_returned counts how many of these have only just returned. */
static inline enum drain_order drain_order_of(size_t n_staying, size_t n_returned)
{
    if (n_staying == 0) {
        return DRAIN_STAYS;
    }
    return n_staying > n_returned ? DRAIN_LEAVES : DRAIN_LEAVES_LATER;
}

#endif
