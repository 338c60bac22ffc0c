/* Leases: the table, the heap of deadlines, and the functions of mvcc.h for leases. */
#include "lease.h"

#include "alloc.h"
#include "err.h"
#include "work.h"

enum {
    SPREAD_PER_SECOND = 750, /* most deadlines per second after a change of leader: 3/4 of the 1,000
                                revokes per second proposed by a leader */
};

/* ---- the table ---- */

void lease_table_deinit(struct lease_table *t)
{
    struct hmap_node *node;

    decree_assert(t->n_heap <= t->by_id.count);
    while ((node = hmap_pop(&t->by_id)) != NULL) {
        free(container_of(node, struct lease, node));
    }
    hmap_deinit(&t->by_id);
    free(t->heap);
    *t = (struct lease_table){0};
}

struct lease *lease_find(const struct lease_table *t, int64_t id)
{
    struct hmap_node *node = hmap_first(&t->by_id, hmap_hash_u64((uint64_t)id));

    decree_assert(t->n_heap <= t->by_id.count);
    while (node != NULL && container_of(node, struct lease, node)->id != id) {
        node = hmap_next_same(node);
    }
    return node != NULL ? container_of(node, struct lease, node) : NULL;
}

static uint64_t ttl_ms(const struct lease *l)
{
    decree_assert(l->ttl_s <= LEASE_TTL_MAX_S); /* so the product fits */
    return l->ttl_s > 0 ? (uint64_t)l->ttl_s * 1000 : 0;
}

/* ---- the heap: the earliest timer is heap[0] ---- */

static void heap_set(struct lease_table *t, size_t i, struct lease *l)
{
    decree_assert(i < t->cap_heap);
    t->heap[i] = l;
    l->heap_at = i;
}

/* Moves the lease at i to its right place in the heap. */
static void heap_fix(struct lease_table *t, size_t i)
{
    struct lease *l = t->heap[i];

    decree_assert(i < t->n_heap);
    while (i > 0 && t->heap[(i - 1) / 2]->timer_ms > l->timer_ms) {
        heap_set(t, i, t->heap[(i - 1) / 2]);
        i = (i - 1) / 2;
    }
    for (;;) {
        size_t c = 2 * i + 1;

        if (c + 1 < t->n_heap && t->heap[c + 1]->timer_ms < t->heap[c]->timer_ms) {
            c++;
        }
        if (c >= t->n_heap || t->heap[c]->timer_ms >= l->timer_ms) {
            break;
        }
        heap_set(t, i, t->heap[c]);
        i = c;
    }
    heap_set(t, i, l);
}

static void heap_push(struct lease_table *t, struct lease *l)
{
    decree_assert(t->leading);
    t->heap = xgrow(t->heap, t->n_heap, &t->cap_heap, sizeof(*t->heap));
    heap_set(t, t->n_heap++, l);
    heap_fix(t, l->heap_at);
}

static void set_timer(struct lease_table *t, struct lease *l, uint64_t timer_ms)
{
    decree_assert(t->leading && t->heap[l->heap_at] == l);
    l->timer_ms = timer_ms;
    heap_fix(t, l->heap_at);
}

struct lease *lease_add(struct lease_table *t, int64_t id, int64_t ttl_s, uint64_t now_ms)
{
    struct lease *l = xcalloc(1, sizeof(*l));

    decree_assert(id != 0);
    l->id = id;
    l->ttl_s = ttl_s;
    hmap_insert(&t->by_id, &l->node, hmap_hash_u64((uint64_t)id));
    if (t->leading) {
        l->deadline_ms = l->timer_ms = now_ms + ttl_ms(l);
        heap_push(t, l);
    }
    return l;
}

static void lease_remove(struct lease_table *t, struct lease *l)
{
    decree_assert(l->keys.n == 0);
    if (t->leading) {
        decree_assert(l->heap_at < t->n_heap && t->heap[l->heap_at] == l);
        heap_set(t, l->heap_at, t->heap[--t->n_heap]);
        if (l->heap_at < t->n_heap) {
            heap_fix(t, l->heap_at);
        }
    }
    hmap_remove(&t->by_id, &l->node);
    free(l);
}

/* Byte i of an item's place in the order, from the lowest byte of the id to the highest of the end.
 */
static uint8_t digit(const struct lease_item *x, unsigned i)
{
    uint64_t word = i < 8 ? (uint64_t)x->id ^ UINT64_C(1) << 63 : x->end_ms;

    decree_assert(i < 16);
    return (uint8_t)(word >> i % 8 * 8);
}

/* A radix sort, which is three times as fast as qsort here. Returns the sorted array. */
static struct lease_item *sort_items(struct lease_item *items_consume, size_t n)
{
    _cleanup_free_ struct lease_item *spare = xreallocarray(NULL, n + 1, sizeof(*spare));
    struct lease_item *items = items_consume, differs = {0};

    for (size_t k = 0; k < n; k++) {
        differs.id |= items[k].id ^ items[0].id;
        differs.end_ms |= items[k].end_ms ^ items[0].end_ms;
    }
    for (unsigned i = 0; i < 16; i++) {
        struct lease_item *from = items;
        size_t at[256 + 1] = {0};

        if (digit(&differs, i) == digit(&(struct lease_item){0}, i)) {
            continue;
        }
        for (size_t k = 0; k < n; k++) {
            at[digit(&from[k], i) + 1]++;
        }
        for (size_t d = 0; d < 256; d++) {
            at[d + 1] += at[d];
        }
        for (size_t k = 0; k < n; k++) {
            spare[at[digit(&from[k], i)]++] = from[k];
        }
        decree_assert(at[255] == n);
        items = spare;
        spare = from;
    }
    return items;
}

struct lease_item *lease_table_list(const struct lease_table *t, bool by_end)
{
    struct lease_item *items = xreallocarray(NULL, t->by_id.count + 1, sizeof(*items));
    struct hmap_node *node = NULL;
    size_t n = 0;

    while ((node = hmap_iter(&t->by_id, node)) != NULL) {
        const struct lease *l = container_of(node, struct lease, node);
        uint64_t end_ms = t->leading ? l->deadline_ms : ttl_ms(l);

        items[n++] = (struct lease_item){l->id, l->ttl_s, by_end ? end_ms : 0};
    }
    decree_assert(n == t->by_id.count);
    return sort_items(items, n);
}

void lease_attach(struct lease_table *t, struct version *v)
{
    if (v->leased) {
        struct lease *l = lease_find(t, version_lease(v)->id);

        decree_assert(l != NULL); /* the write checked it before its first change */
        lease_keys_add(&l->keys, v);
    }
}

void lease_detach(struct lease_table *t, struct version *v)
{
    if (v->leased) {
        struct lease *l = lease_find(t, version_lease(v)->id);

        decree_assert(l != NULL); /* a lease ends after its keys */
        lease_keys_remove(&l->keys, v);
    }
}

/* ---- log entries ---- */

int mvcc_lease_grant(struct mvcc *m, int64_t id, int64_t ttl_s, uint64_t now_ms)
{
    decree_assert(!m->working);
    if (ttl_s > LEASE_TTL_MAX_S) {
        return DECREE_ELEASE_TTL_TOO_LARGE;
    }
    if (lease_find(&m->leases, id) != NULL) {
        return DECREE_ELEASE_EXISTS;
    }
    (void)lease_add(&m->leases, id, ttl_s, now_ms);
    keyspace_check(m);
    return 0;
}

int work_revoke(struct mvcc_work *w)
{
    struct lease_end *x = &w->revoke;

    decree_assert(!w->write.in_txn);
    if (x->lease == NULL) {
        return DECREE_ELEASE_NOT_FOUND;
    }
    while (x->lease->keys.n > 0) {
        if (w->steps == 0) {
            return 1;
        }
        write_delete_key(&w->write, lease_keys_from(&x->lease->keys, (struct bytes){0}),
            x->expired ? MVCC_ACTION_EXPIRE : MVCC_ACTION_REVOKE);
        work_spend(w, 1);
    }
    lease_remove(&w->m->leases, x->lease);
    return 0;
}

/* ---- reads ---- */

int mvcc_lease_info(const struct mvcc *m, int64_t id, uint64_t now_ms, bool keys,
    struct arena *arena, struct lease_reply *ret)
{
    struct lease *l = lease_find(&m->leases, id);

    decree_assert(!m->working);
    if (l == NULL) {
        return DECREE_ELEASE_NOT_FOUND;
    }
    *ret = (struct lease_reply){.id = id, .ttl = l->ttl_s, .granted = l->ttl_s};
    if (m->leases.leading) {
        ret->ttl = l->deadline_ms > now_ms ? (int64_t)((l->deadline_ms - now_ms) / 1000) : 0;
    }
    if (keys) {
        struct bytes *list = arena_alloc(arena, l->keys.n * sizeof(*list));

        if (list == NULL) {
            return DECREE_ETOO_LARGE;
        }
        lease_keys_list(&l->keys, list);
        ret->keys = list;
        ret->n_keys = l->keys.n;
    }
    return 0;
}

struct bytes mvcc_lease_key_from(const struct mvcc *m, int64_t id, struct bytes from)
{
    const struct lease *l = lease_find(&m->leases, id);

    decree_assert(!m->working);
    return l != NULL ? lease_keys_from(&l->keys, from) : (struct bytes){0};
}

uint64_t mvcc_lease_key_count(const struct mvcc *m, int64_t id)
{
    const struct lease *l = lease_find(&m->leases, id);

    decree_assert(l == NULL || l->keys.n <= m->index.keys);
    return l != NULL ? l->keys.n : 0;
}

int mvcc_lease_list(const struct mvcc *m, struct arena *arena, struct lease_list_reply *ret)
{
    _cleanup_free_ struct lease_item *items = lease_table_list(&m->leases, true);
    size_t n = m->leases.by_id.count;

    *ret = (struct lease_list_reply){.ids = arena_alloc(arena, n * sizeof(*ret->ids))};
    for (; ret->ids != NULL && ret->n < n; ret->n++) {
        decree_assert(items[ret->n].end_ms >= items[0].end_ms);
        ret->ids[ret->n] = items[ret->n].id;
    }
    return ret->ids != NULL ? 0 : DECREE_ETOO_LARGE;
}

uint64_t mvcc_lease_count(const struct mvcc *m)
{
    decree_assert(m->leases.n_heap <= m->leases.by_id.count);
    return m->leases.by_id.count;
}

/* ---- deadlines ---- */

bool mvcc_lease_is_due(const struct mvcc *m, int64_t id, uint64_t now_ms)
{
    const struct lease *l = lease_find(&m->leases, id);

    decree_assert(l == NULL || !m->leases.leading || m->leases.heap[l->heap_at] == l);
    return l != NULL && m->leases.leading && l->deadline_ms <= now_ms;
}

int mvcc_lease_renew(struct mvcc *m, int64_t id, uint64_t now_ms, int64_t *ret_ttl)
{
    struct lease_table *t = &m->leases;
    struct lease *l = lease_find(t, id);

    if (l == NULL) {
        return DECREE_ELEASE_NOT_FOUND;
    }
    if (!t->leading) {
        return DECREE_ENOT_LEADER;
    }
    if (l->deadline_ms <= now_ms) {
        return DECREE_ELEASE_NOT_FOUND;
    }
    l->deadline_ms = now_ms + ttl_ms(l);
    if (l->deadline_ms < l->timer_ms) {
        set_timer(t, l, l->deadline_ms); /* a promotion had given it more than its TTL */
    }
    decree_assert(l->timer_ms <= l->deadline_ms && t->heap[l->heap_at] == l);
    *ret_ttl = l->ttl_s;
    return 0;
}

static int cmp_deadline(const void *a, const void *b)
{
    const struct lease *x = *(struct lease *const *)a, *y = *(struct lease *const *)b;

    decree_assert(x == y || x->id != y->id); /* so the order is total */
    if (x->deadline_ms != y->deadline_ms) {
        return x->deadline_ms < y->deadline_ms ? -1 : 1;
    }
    return (x->id > y->id) - (x->id < y->id);
}

void mvcc_lease_promote(struct mvcc *m, uint64_t now_ms, uint64_t extend_ms)
{
    struct lease_table *t = &m->leases;
    struct hmap_node *node = NULL;

    mvcc_lease_demote(m);
    t->leading = true;
    while ((node = hmap_iter(&t->by_id, node)) != NULL) {
        struct lease *l = container_of(node, struct lease, node);

        l->deadline_ms = l->timer_ms = now_ms + ttl_ms(l) + extend_ms;
        heap_push(t, l);
    }
    if (t->n_heap > 1) {
        qsort(t->heap, t->n_heap, sizeof(*t->heap), cmp_deadline);
    }
    /* Any 750 successive deadlines span at least a second. A sorted array is a heap. */
    for (size_t i = 0; i < t->n_heap; i++) {
        struct lease *l = t->heap[i];

        if (i >= SPREAD_PER_SECOND) {
            l->deadline_ms =
                MAX(l->deadline_ms, t->heap[i - SPREAD_PER_SECOND]->deadline_ms + 1000);
        }
        l->timer_ms = l->deadline_ms;
        l->heap_at = i;
        decree_assert(i == 0 || t->heap[i - 1]->timer_ms <= l->timer_ms);
    }
    keyspace_check(m);
}

void mvcc_lease_demote(struct mvcc *m)
{
    decree_assert(m->leases.leading || m->leases.n_heap == 0);
    m->leases.leading = false;
    m->leases.n_heap = 0;
}

size_t mvcc_lease_expired(
    struct mvcc *m, uint64_t now_ms, uint64_t retry_ms, int64_t *ids, size_t max)
{
    struct lease_table *t = &m->leases;
    size_t n = 0;

    decree_assert(t->leading || t->n_heap == 0);
    while (t->n_heap > 0 && t->heap[0]->timer_ms <= now_ms) {
        struct lease *l = t->heap[0];

        if (l->deadline_ms > now_ms) {
            set_timer(t, l, l->deadline_ms);
            continue;
        }
        if (n == max) {
            break;
        }
        ids[n++] = l->id;
        set_timer(t, l, now_ms + MAX(retry_ms, (uint64_t)1));
    }
    return n;
}

uint64_t mvcc_lease_next_ms(const struct mvcc *m)
{
    decree_assert(m->leases.n_heap == 0 || m->leases.heap[0]->heap_at == 0);
    return m->leases.n_heap > 0 ? m->leases.heap[0]->timer_ms : UINT64_MAX;
}
