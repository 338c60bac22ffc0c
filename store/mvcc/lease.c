/* Leases: the table, the heap of deadlines, and the functions of mvcc.h for leases. */
#include "lease.h"

#include "alloc.h"
#include "err.h"
#include "work.h"

enum {
    RENEWED_MAX = 300,    /* timers of renewed leases that a search for expired leases moves */
    REVOKE_KEY_STEPS = 3, /* a key is looked up in the lease, in the index and in the lease again */
};

/* ---- the table ---- */

void lease_table_init(struct lease_table *t)
{
    decree_assert(t->by_id.count == 0);
    list_init(&t->all);
    list_init(&t->listers);
}

bool lease_table_dismantle(struct lease_table *t)
{
    struct list *first = t->all.next;

    mvcc_lister_close(TAKE_PTR(t->unarmed));
    decree_assert(list_empty(&t->listers));
    if (list_empty(&t->all)) {
        return false;
    }
    list_del(first);
    decree_assert(t->all.next != first);
    free(list_entry(first, struct lease, link));
    return true;
}

void lease_table_deinit(struct lease_table *t)
{
    while (lease_table_dismantle(t)) {}
    decree_assert(t->unarmed == NULL);
    hmap_deinit(&t->by_id);
    free(t->heap);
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

static bool is_armed(const struct lease_table *t, const struct lease *l)
{
    decree_assert(t->leading || t->n_heap == 0);
    return l->heap_at < t->n_heap && t->heap[l->heap_at] == l;
}

uint64_t lease_deadline_ms(const struct lease_table *t, const struct lease *l)
{
    decree_assert(l->id != 0);
    return t->unarmed == NULL || is_armed(t, l) ? l->deadline_ms : t->begin_ms + lease_ttl_ms(l);
}

static void arm(struct lease_table *t, struct lease *l, uint64_t deadline_ms)
{
    decree_assert(t->leading && !is_armed(t, l));
    l->deadline_ms = l->timer_ms = deadline_ms;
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
    l->serial = t->next_serial++;
    list_add_tail(&t->all, &l->link);
    hmap_insert(&t->by_id, &l->node, hmap_hash_u64((uint64_t)id));
    if (t->leading) {
        arm(t, l, now_ms + lease_ttl_ms(l));
    }
    return l;
}

static void lease_remove(struct lease_table *t, struct lease *l)
{
    decree_assert(l->keys.n == 0);
    lease_listers_keep(t, l);
    if (is_armed(t, l)) {
        heap_set(t, l->heap_at, t->heap[--t->n_heap]);
        if (l->heap_at < t->n_heap) {
            heap_fix(t, l->heap_at);
        }
    }
    list_del(&l->link);
    hmap_remove(&t->by_id, &l->node);
    free(l);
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
        struct bytes key = lease_keys_from(&x->lease->keys, (struct bytes){0});

        write_delete_key(&w->write, key, x->expired ? MVCC_ACTION_EXPIRE : MVCC_ACTION_REVOKE);
        work_spend(w, REVOKE_KEY_STEPS + key.len / WORK_COPY_BYTES);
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
        uint64_t deadline_ms = lease_deadline_ms(&m->leases, l);

        ret->ttl = deadline_ms > now_ms ? (int64_t)((deadline_ms - now_ms) / 1000) : 0;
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

uint64_t mvcc_lease_count(const struct mvcc *m)
{
    decree_assert(m->leases.n_heap <= m->leases.by_id.count);
    return m->leases.by_id.count;
}

/* ---- deadlines ---- */

/* The clock cuts off fractions, so a TTL may have begun almost 1 ms after the time that it read. */
static bool has_passed(uint64_t deadline_ms, uint64_t now_ms)
{
    return deadline_ms < now_ms;
}

bool mvcc_lease_is_due(const struct mvcc *m, int64_t id, uint64_t now_ms)
{
    const struct lease *l = lease_find(&m->leases, id);

    decree_assert(m->leases.leading || m->leases.unarmed == NULL);
    return l != NULL && is_armed(&m->leases, l) && has_passed(l->deadline_ms, now_ms);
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
    if (!is_armed(t, l)) {
        arm(t, l, now_ms + lease_ttl_ms(l));
    } else if (has_passed(l->deadline_ms, now_ms)) {
        return DECREE_ELEASE_NOT_FOUND;
    }
    l->deadline_ms = now_ms + lease_ttl_ms(l);
    if (l->deadline_ms < l->timer_ms) {
        set_timer(t, l, l->deadline_ms); /* a promotion had given it more than its TTL */
    }
    decree_assert(l->timer_ms <= l->deadline_ms && t->heap[l->heap_at] == l);
    *ret_ttl = l->ttl_s;
    return 0;
}

void mvcc_lease_promote(struct mvcc *m, uint64_t now_ms, uint64_t extend_ms)
{
    struct lease_table *t = &m->leases;

    mvcc_lease_demote(m);
    decree_assert(t->unarmed == NULL);
    t->unarmed = mvcc_lister_open(m, MVCC_LEASES_BY_END); /* not leading yet: by TTL */
    t->leading = true;
    t->begin_ms = now_ms + extend_ms;
    t->n_spread = 0;
}

/* Any 750 successive deadlines span at least a second. */
bool mvcc_lease_arm(struct mvcc *m, size_t steps)
{
    struct lease_table *t = &m->leases;
    struct lease_item item;

    decree_assert(t->leading || t->unarmed == NULL);
    while (t->unarmed != NULL && mvcc_lister_next(t->unarmed, &steps, &item)) {
        struct lease *l = lease_find(t, item.id);

        if (l != NULL && !is_armed(t, l)) {
            uint64_t *before_ms = &t->spread_ms[t->n_spread % LEASE_SPREAD_PER_SECOND];
            uint64_t least_ms = t->n_spread++ < LEASE_SPREAD_PER_SECOND ? 0 : *before_ms + 1000;

            *before_ms = MAX(t->begin_ms + lease_ttl_ms(l), least_ms);
            arm(t, l, *before_ms);
        }
    }
    if (t->unarmed != NULL && mvcc_lister_left(t->unarmed) == 0) {
        t->unarmed = mvcc_lister_close(t->unarmed);
    }
    return t->unarmed != NULL;
}

void mvcc_lease_demote(struct mvcc *m)
{
    decree_assert(m->leases.leading || m->leases.n_heap == 0);
    m->leases.leading = false;
    m->leases.n_heap = 0;
    m->leases.unarmed = mvcc_lister_close(m->leases.unarmed);
}

size_t mvcc_lease_expired(
    struct mvcc *m, uint64_t now_ms, uint64_t retry_ms, int64_t *ids, size_t max)
{
    struct lease_table *t = &m->leases;
    size_t n = 0, renewed = 0;

    decree_assert(t->leading || t->n_heap == 0);
    while (renewed < RENEWED_MAX && t->n_heap > 0 && has_passed(t->heap[0]->timer_ms, now_ms)) {
        struct lease *l = t->heap[0];

        if (!has_passed(l->deadline_ms, now_ms)) {
            set_timer(t, l, l->deadline_ms);
            renewed++;
            continue;
        }
        if (n == max) {
            break;
        }
        ids[n++] = l->id;
        set_timer(t, l, now_ms + MAX(retry_ms, (uint64_t)1) - 1);
    }
    return n;
}

uint64_t mvcc_lease_next_ms(const struct mvcc *m)
{
    decree_assert(m->leases.n_heap == 0 || m->leases.heap[0]->heap_at == 0);
    return m->leases.n_heap > 0 ? m->leases.heap[0]->timer_ms + 1 : UINT64_MAX;
}
