/* Leases: the set of leases (replicated), their keys (which follow from the versions), and their
 * deadlines (this member's own, while it leads).
 *
 * A keepalive moves the lease's deadline, but not its place in the heap. The heap is ordered by
 * `timer_ms`, which is never later than the deadline. When the timer fires and the deadline has
 * moved, the lease goes back into the heap. So a keepalive costs one hash lookup, and a lease one
 * heap operation per TTL. */
#ifndef DECREE_STORE_MVCC_LEASE_H
#define DECREE_STORE_MVCC_LEASE_H

#include "hmap.h"
#include "lease_keys.h"

struct lease {
    struct hmap_node node; /* by id */
    int64_t id;
    int64_t ttl_s;
    struct lease_keys keys;
    uint64_t deadline_ms;
    uint64_t timer_ms;
    size_t heap_at; /* place in the heap while leading */
};

struct lease_table {
    struct hmap by_id;   /* owns the leases */
    struct lease **heap; /* owned array, by timer_ms: all leases while leading, else empty */
    size_t n_heap, cap_heap;
    bool leading;
};

/* The memory of a lease without its keys: besides its struct, what malloc adds, and its places in
 * table and heap, which are at least half full. */
enum { LEASE_BYTES = sizeof(struct lease) + sizeof(size_t) + 4 * sizeof(void *) };

static inline uint64_t lease_bytes(const struct lease_table *t)
{
    decree_assert(t->n_heap <= t->by_id.count);
    return t->by_id.count * LEASE_BYTES;
}

void lease_table_deinit(struct lease_table *t);
struct lease *lease_find(const struct lease_table *t, int64_t id);
/* Adds a new lease. It gets a deadline only while leading. */
struct lease *lease_add(struct lease_table *t, int64_t id, int64_t ttl_s, uint64_t now_ms);
struct lease_item {
    int64_t id, ttl_s;
    uint64_t end_ms; /* the deadline, or on a follower the TTL; 0 unless by_end */
};
/* All by_id.count leases, in the order of their ids, or first of their ends. The caller frees them.
 */
struct lease_item *lease_table_list(const struct lease_table *t, bool by_end);

/* v becomes the newest version of its key / no longer is. Nothing happens if v has no lease. */
void lease_attach(struct lease_table *t, struct version *v);
void lease_detach(struct lease_table *t, struct version *v);

#endif
