/* The ordered index of keys: a B+tree. Its leaves point to the newest version of each key. Its
 * inner nodes count the live keys below them and add up their weights, so the size of any range is
 * known in O(log n). The index owns its nodes but not the versions. */
#ifndef DECREE_STORE_MVCC_INDEX_H
#define DECREE_STORE_MVCC_INDEX_H

#include "version.h"

enum {
    NODE_KEYS = 64, /* a leaf's bit set of tombstones has 64 bits */
    INDEX_DEPTH_MAX = 16,
    DEAD_LEAVES_MAX = 4,      /* a cursor jumps over longer runs of tombstones */
    INDEX_WEIGHT_BYTES = 512, /* of a live key with its value, for each unit of its weight */
};

/* The common part of leaves and inner nodes, for the search by key. All keys of a node begin with
 * the same `skip` bytes. heads holds the next four bytes of each key, big-endian and padded with
 * zeros, so most comparisons need no memory outside of the node. */
struct index_node {
    bool is_leaf;
    uint16_t n; /* keys: entries of a leaf, separators of an inner node */
    uint32_t skip;
    uint32_t heads[NODE_KEYS];
};

struct index_leaf {
    struct index_node node;
    uint64_t dead; /* bit i: v[i] is a tombstone */
    struct index_leaf *next;
    struct version *v[NODE_KEYS];
    uint16_t weight[NODE_KEYS]; /* of v[i], which is rarely in the cache */
};

struct index {
    struct index_node *root; /* owned; NULL while empty */
    uint64_t keys;           /* tombstones included */
    uint64_t live;
};

/* Frees the index in steps: returns the version of the last key, and NULL at the end. Meanwhile
 * nothing else may be called. */
struct version *index_dismantle(struct index *x);

/* The newest version of key, perhaps a tombstone, or NULL. */
struct version *index_find(const struct index *x, struct bytes key);
/* Makes v the newest version of its key and returns the previous newest version, or NULL. */
struct version *index_put(struct index *x, struct version *v);
/* Removes a key. Its newest version must be a tombstone. */
void index_remove(struct index *x, struct bytes key);
/* The number of live keys below key / in the range. */
uint64_t index_rank(const struct index *x, struct bytes key);
uint64_t index_count(const struct index *x, const struct key_range *r);

/* The live keys of a range: the rank of the first key, and their number. */
struct index_span {
    uint64_t first, n;
};

struct index_span index_span(const struct index *x, const struct key_range *r);
/* The weight of the first n live keys. n is at most x->live. */
uint64_t index_weight(const struct index *x, uint64_t n);

/* A position in the order of keys. Valid until index_put adds a key or index_remove removes a
 * key. */
struct index_cursor {
    const struct index_leaf *leaf; /* NULL: at the end */
    size_t i;
};

/* The position of the first key at or above `key`. The empty key is below all others. */
struct index_cursor index_seek(const struct index *x, struct bytes key);

static inline struct version *index_cursor_next(struct index_cursor *c)
{
    decree_assert(c->i <= NODE_KEYS);
    while (c->leaf != NULL && c->i >= c->leaf->node.n) {
        c->leaf = c->leaf->next;
        c->i = 0;
    }
    return c->leaf != NULL ? c->leaf->v[c->i++] : NULL;
}

/* Memory latency dominates a scan: requests a version that comes a few steps later. */
static inline void index_cursor_prefetch(const struct index_cursor *c)
{
    decree_assert(c->i <= NODE_KEYS);
    if (c->leaf != NULL) {
        __builtin_prefetch(c->leaf->v[MIN(c->i + 7, (size_t)NODE_KEYS - 1)]);
    }
}

/* The position of the first live key at or above `key`, in logarithmic time. */
struct index_cursor index_seek_live(const struct index *x, struct bytes key);

/* index_cursor_next for live keys: skips tombstones without reading them. */
static inline struct version *index_cursor_next_live(const struct index *x, struct index_cursor *c)
{
    size_t leaves = 0;

    decree_assert(c->i <= NODE_KEYS);
    while (c->leaf != NULL) {
        uint64_t live = c->i < c->leaf->node.n ? ~c->leaf->dead >> c->i : 0;

        if (live != 0) {
            c->i += (size_t)__builtin_ctzll(live);
        }
        if (live != 0 && c->i < c->leaf->node.n) {
            struct version *v = c->leaf->v[c->i++];

            index_cursor_prefetch(c);
            return v;
        }
        c->leaf = c->leaf->next;
        c->i = 0;
        if (++leaves > DEAD_LEAVES_MAX && c->leaf != NULL && c->leaf->node.n > 0) {
            *c = index_seek_live(x, version_key(c->leaf->v[0]));
        }
    }
    return NULL;
}

/* Builds an index from versions in the order of their keys. */
struct index_builder {
    /* The last node of each level, from the leaves up. Owned: it is not in a parent yet. */
    struct index_node *open[INDEX_DEPTH_MAX];
    uint64_t keys, live;
};

void index_builder_add(struct index_builder *b, struct version *v);
/* The builder is empty afterwards. */
struct index index_builder_finish(struct index_builder *b);

#endif
