/* Leases run on the leader's clock: it renews leases, and revokes them when they expire. */
#ifndef DECREE_STORE_REPLICA_LEASE_CLOCK_H
#define DECREE_STORE_REPLICA_LEASE_CLOCK_H

#include "replica_impl.h"

/* The shortest time to live in seconds, the same as in etcd: 1.5 election timeouts, rounded up. */
int64_t lease_clock_ttl_min(const struct store *s);

/* Answers a keepalive or a time-to-live question. Needs a proof of leadership newer than the call.
 * A member without leadership sends the call to the leader. */
void lease_clock_serve(struct store *s, struct store_call *c);

/* Proposes to revoke all expired leases. To be called after a proof of this member's leadership in
 * `term`. */
void lease_clock_expire(struct store *s, uint64_t term);
/* Settles the fate of a lease: an entry revokes it, or its expiry was void. */
void lease_clock_revoked(struct store *s, int64_t id);
/* Gives every lease its full time again: this leader stood still, and nobody could renew a lease
 * meanwhile. */
void lease_clock_extend(struct store *s);

#endif
