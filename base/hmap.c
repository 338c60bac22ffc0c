/* Buckets with chained nodes, and linear hashing (Litwin 1980): if the table has as many nodes as
 * buckets, an insert splits a single bucket. So no insert has to move all nodes. */
#include "hmap.h"

#define HMAP_BUCKETS_MIN 8

void hmap_deinit(struct hmap *m)
{
    free(m->buckets);
    *m = (struct hmap){0};
}

static struct hmap_node **bucket(const struct hmap *m, uint64_t hash)
{
    size_t i = (size_t)hash & (m->cap - 1);

    return &m->buckets[i < m->n_buckets ? i : i - m->cap / 2];
}

static void push(struct hmap *m, struct hmap_node *node)
{
    struct hmap_node **head = bucket(m, node->hash);

    node->next = *head;
    *head = node;
    m->pop_end = MAX(m->pop_end, (size_t)(head - m->buckets) + 1);
}

static void grow(struct hmap *m)
{
    struct hmap_node *node, *next;

    if (m->cap == 0) {
        m->n_buckets = m->cap = HMAP_BUCKETS_MIN;
        m->buckets = xcalloc(m->cap, sizeof(struct hmap_node *));
        return;
    }
    if (m->n_buckets == m->cap) {
        m->cap *= 2;
        m->buckets = xreallocarray(m->buckets, m->cap, sizeof(struct hmap_node *));
    }
    node = TAKE_PTR(m->buckets[m->n_buckets - m->cap / 2]);
    m->buckets[m->n_buckets++] = NULL;
    for (; node != NULL; node = next) {
        next = node->next;
        push(m, node);
    }
}

void hmap_insert(struct hmap *m, struct hmap_node *node, uint64_t hash)
{
    if (m->count >= m->n_buckets) {
        grow(m);
    }
    node->hash = hash;
    push(m, node);
    m->count++;
}

void hmap_remove(struct hmap *m, struct hmap_node *node)
{
    struct hmap_node **p;

    decree_assert(m->n_buckets != 0);
    p = bucket(m, node->hash);
    while (*p != node) {
        decree_assert(*p != NULL);
        p = &(*p)->next;
    }
    *p = node->next;
    node->next = NULL;
    m->count--;
}

void hmap_shrink(struct hmap *m)
{
    enum { BUCKETS_PER_NODE = 4 };

    for (size_t i = 0; i < BUCKETS_PER_NODE &&
         m->n_buckets > MAX(BUCKETS_PER_NODE * m->count, (size_t)HMAP_BUCKETS_MIN);
         i++) {
        struct hmap_node *node = m->buckets[--m->n_buckets], *next;

        m->pop_end = MIN(m->pop_end, m->n_buckets);
        for (; node != NULL; node = next) {
            next = node->next;
            push(m, node);
        }
        if (m->n_buckets == m->cap / 2) {
            m->cap /= 2;
            m->buckets = xreallocarray(m->buckets, m->cap, sizeof(struct hmap_node *));
        }
    }
}

static struct hmap_node *first_with(struct hmap_node *n, uint64_t hash)
{
    while (n != NULL && n->hash != hash) {
        n = n->next;
    }
    return n;
}

struct hmap_node *hmap_first(const struct hmap *m, uint64_t hash)
{
    return m->n_buckets != 0 ? first_with(*bucket(m, hash), hash) : NULL;
}

struct hmap_node *hmap_next_same(const struct hmap_node *node)
{
    return first_with(node->next, node->hash);
}

static struct hmap_node *first_from(const struct hmap *m, size_t i)
{
    for (; i < m->n_buckets; i++) {
        /* Nodes lie anywhere in memory: without this, a walk waits for each of them. */
        __builtin_prefetch(m->buckets[MIN(i + 16, m->n_buckets - 1)]);
        if (m->buckets[i] != NULL) {
            return m->buckets[i];
        }
    }
    return NULL;
}

struct hmap_node *hmap_iter(const struct hmap *m, const struct hmap_node *after)
{
    if (after == NULL) {
        return first_from(m, 0);
    }
    if (after->next != NULL) {
        return after->next;
    }
    return first_from(m, (size_t)(bucket(m, after->hash) - m->buckets) + 1);
}

struct hmap_node *hmap_any(struct hmap *m)
{
    if (m->count == 0) {
        return NULL;
    }
    while (m->buckets[m->pop_end - 1] == NULL) {
        m->pop_end--;
        decree_assert(m->pop_end > 0);
    }
    return m->buckets[m->pop_end - 1];
}

struct hmap_node *hmap_pop(struct hmap *m)
{
    struct hmap_node *n = hmap_any(m);

    if (n != NULL) {
        hmap_remove(m, n);
    }
    return n;
}
