/* Leases: the set of leases (replicated), their keys (which follow from the versions), and their
 * deadlines (this member's own, while it leads).
 *
 * A keepalive moves the lease's deadline, but not its place in the heap. The heap is ordered by
 * `timer_ms`, which is never later than the deadline. When the timer fires and the deadline has
 * moved, the lease goes back into the heap. So a keepalive costs one hash lookup, and a lease one
 * heap operation per TTL.
 *
 * A new leader arms the leases in slices: it gives each a deadline and a place in the heap. A lease
 * cannot expire before it is armed. A grant or a keepalive arms it at once. */
#ifndef DECREE_STORE_MVCC_LEASE_H
#define DECREE_STORE_MVCC_LEASE_H

#include "hmap.h"
#include "lease_keys.h"
#include "list.h"
#include "mvcc.h"

struct lease {
    struct hmap_node node; /* by id */
    struct list link;      /* in `all` */
    uint64_t serial;       /* counts the grants */
    int64_t id;
    int64_t ttl_s;
    struct lease_keys keys;
    uint64_t deadline_ms;
    uint64_t timer_ms;
    size_t heap_at; /* place in the heap, if armed */
};

enum {
    /* The most deadlines per second after a change of leader: 3/4 of the 1,000 revokes per second
     * proposed by a leader. */
    LEASE_SPREAD_PER_SECOND = 750,
};

struct lease_table {
    struct list all; /* owns the leases, in the order of their serials */
    uint64_t next_serial;
    struct hmap by_id;
    struct list listers; /* struct mvcc_lister */
    struct lease **heap; /* owned array, by timer_ms: the armed leases */
    size_t n_heap, cap_heap;
    bool leading;
    struct mvcc_lister *unarmed; /* owned; not NULL while a new leader arms the leases */
    uint64_t begin_ms;           /* their TTLs count from here */
    uint64_t spread_ms[LEASE_SPREAD_PER_SECOND]; /* a ring of the last deadlines given to them */
    size_t n_spread;
};

/* The memory of a lease without its keys: besides its struct, what malloc adds, and its places in
 * table and heap, which are at least half full. */
enum { LEASE_BYTES = sizeof(struct lease) + sizeof(size_t) + 4 * sizeof(void *) };

static inline uint64_t lease_bytes(const struct lease_table *t)
{
    decree_assert(t->n_heap <= t->by_id.count);
    return t->by_id.count * LEASE_BYTES;
}

static inline uint64_t lease_ttl_ms(const struct lease *l)
{
    decree_assert(l->ttl_s <= LEASE_TTL_MAX_S); /* so the product fits */
    return l->ttl_s > 0 ? (uint64_t)l->ttl_s * 1000 : 0;
}

void lease_table_init(struct lease_table *t);
void lease_table_deinit(struct lease_table *t);
/* Frees a lease; false if none was left. Afterwards the table is only good for being freed. */
bool lease_table_dismantle(struct lease_table *t);
struct lease *lease_find(const struct lease_table *t, int64_t id);
/* Adds a new lease. It gets a deadline only while leading. */
struct lease *lease_add(struct lease_table *t, int64_t id, int64_t ttl_s, uint64_t now_ms);
/* While leading. The deadline of an unarmed lease may still move to a later time. */
uint64_t lease_deadline_ms(const struct lease_table *t, const struct lease *l);
/* l is about to end: the open listers that still need l copy it. */
void lease_listers_keep(struct lease_table *t, const struct lease *l);

/* v becomes the newest version of its key / no longer is. Nothing happens if v has no lease. */
void lease_attach(struct lease_table *t, struct version *v);
void lease_detach(struct lease_table *t, struct version *v);

#endif
