/* Lists the leases in slices: a heap sort that can pause.
 *
 * The table keeps its leases in the order of their grants. A lister walks this list and pushes a
 * copy of each lease on its heap. Then it pops the copies. Later grants lie behind the end of the
 * walk, and a lease that ends ahead of the walk is copied at its end. So the result is the set of
 * leases at the opening. */
#include "alloc.h"
#include "keyspace.h"

enum { POP_STEPS = 6 /* a pop from a large heap takes as long as 6 pushes */ };

struct entry {
    uint64_t rank; /* sorts before the id */
    struct lease_item item;
};

struct mvcc_lister {
    struct list link; /* in the table's listers */
    const struct lease_table *table;
    enum { RANK_NONE, RANK_TTL, RANK_DEADLINE } rank;
    const struct list *next; /* in the table's list; valid while n_ahead > 0 */
    uint64_t end_serial;     /* of the first grant after the opening */
    size_t n_ahead;          /* leases still to copy */
    struct entry *heap;      /* owned; has room for all leases */
    size_t n_heap;
};

static bool is_before(const struct entry *a, const struct entry *b)
{
    decree_assert(a != b);
    return a->rank != b->rank ? a->rank < b->rank : a->item.id < b->item.id;
}

/* Puts e into the hole at i, or above it. */
static void rise(struct mvcc_lister *x, size_t i, struct entry e)
{
    decree_assert(i <= x->n_heap);
    for (; i > 0 && is_before(&e, &x->heap[(i - 1) / 2]); i = (i - 1) / 2) {
        x->heap[i] = x->heap[(i - 1) / 2];
    }
    x->heap[i] = e;
}

static struct lease_item pop(struct mvcc_lister *x)
{
    struct lease_item first = x->heap[0].item;
    size_t i = 0;

    decree_assert(x->n_heap > 0 && x->n_ahead == 0);
    x->n_heap--;
    for (size_t c = 1; c < x->n_heap; i = c, c = 2 * c + 1) {
        c += c + 1 < x->n_heap && is_before(&x->heap[c + 1], &x->heap[c]);
        x->heap[i] = x->heap[c];
    }
    rise(x, i, x->heap[x->n_heap]);
    return first;
}

static void copy(struct mvcc_lister *x, const struct lease *l)
{
    const uint64_t ranks[] = {
        [RANK_TTL] = lease_ttl_ms(l), [RANK_DEADLINE] = lease_deadline_ms(x->table, l)};

    decree_assert(x->n_ahead > 0 && l->serial < x->end_serial);
    if (x->next == &l->link) {
        x->next = l->link.next;
    }
    x->n_ahead--;
    rise(x, x->n_heap++, (struct entry){ranks[x->rank], {l->id, l->ttl_s}});
}

void lease_listers_keep(struct lease_table *t, const struct lease *l)
{
    decree_assert(l->serial < t->next_serial);
    list_for_each (it, &t->listers) {
        struct mvcc_lister *x = list_entry(it, struct mvcc_lister, link);

        if (x->n_ahead > 0 && l->serial < x->end_serial &&
            l->serial >= container_of(x->next, struct lease, link)->serial) {
            copy(x, l);
        }
    }
}

struct mvcc_lister *mvcc_lister_open(struct mvcc *m, enum mvcc_lease_order order)
{
    struct lease_table *t = &m->leases;
    struct mvcc_lister *x = xmalloc(sizeof(*x));

    decree_assert(list_empty(&t->all) == (t->by_id.count == 0));
    *x = (struct mvcc_lister){.table = t,
        .next = t->all.next,
        .end_serial = t->next_serial,
        .n_ahead = t->by_id.count,
        .heap = xreallocarray(NULL, t->by_id.count + 1, sizeof(*x->heap))};
    if (order == MVCC_LEASES_BY_END) {
        x->rank = t->leading ? RANK_DEADLINE : RANK_TTL;
    }
    list_add_tail(&t->listers, &x->link);
    return x;
}

bool mvcc_lister_next(struct mvcc_lister *x, size_t *steps, struct lease_item *ret)
{
    decree_assert(!list_empty(&x->link));
    for (; x->n_ahead > 0 && *steps > 0; --*steps) {
        copy(x, container_of(x->next, struct lease, link));
    }
    if (*steps == 0 || x->n_heap == 0) {
        return false;
    }
    *steps -= MIN(*steps, (size_t)POP_STEPS);
    *ret = pop(x);
    return true;
}

size_t mvcc_lister_left(const struct mvcc_lister *x)
{
    decree_assert(x->n_ahead + x->n_heap <= x->end_serial);
    return x->n_ahead + x->n_heap;
}

struct mvcc_lister *mvcc_lister_close(struct mvcc_lister *x)
{
    decree_assert(x == NULL || !list_empty(&x->link));
    if (x != NULL) {
        list_del(&x->link);
        free(x->heap);
        free(x);
    }
    return NULL;
}
