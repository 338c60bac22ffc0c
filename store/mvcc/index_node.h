/* The nodes of the index: search by key within a node, and the upkeep of skip and heads. Private to
 * the index.
 *
 * Inner node: child[0] sep[0] child[1] sep[1] ... child[n]
 *
 * All keys of child[i] are below sep[i], and sep[i] is not above any key of child[i + 1].
 * Separators are shortened copies, so the tree keeps no version alive. */
#ifndef DECREE_STORE_MVCC_INDEX_NODE_H
#define DECREE_STORE_MVCC_INDEX_NODE_H

#include <endian.h>

#include "index.h"

struct index_inner {
    struct index_node node;      /* first, as in a leaf */
    struct bytes sep[NODE_KEYS]; /* owned bytes */
    struct index_node *child[NODE_KEYS + 1];
    uint64_t live[NODE_KEYS + 1];   /* live keys below child[i] */
    uint64_t weight[NODE_KEYS + 1]; /* their weight */
};

static inline uint16_t index_weight_of(const struct version *v)
{
    size_t weight = version_is_tombstone(v) ? 0 : version_bytes(v) / INDEX_WEIGHT_BYTES;

    decree_assert(v->key_len != 0);
    return (uint16_t)MIN(weight, (size_t)UINT16_MAX);
}

static inline struct index_leaf *index_as_leaf(struct index_node *n)
{
    decree_assert(n->is_leaf);
    return container_of(n, struct index_leaf, node);
}

static inline struct index_inner *index_as_inner(struct index_node *n)
{
    decree_assert(!n->is_leaf);
    return container_of(n, struct index_inner, node);
}

static inline const struct index_leaf *index_const_leaf(const struct index_node *n)
{
    decree_assert(n->is_leaf);
    return (const struct index_leaf *)(const void *)n;
}

static inline const struct index_inner *index_const_inner(const struct index_node *n)
{
    decree_assert(!n->is_leaf);
    return (const struct index_inner *)(const void *)n;
}

static inline struct bytes index_node_key(const struct index_node *n, size_t i)
{
    decree_assert(i < n->n);
    return n->is_leaf ? version_key(index_const_leaf(n)->v[i]) : index_const_inner(n)->sep[i];
}

static inline uint32_t index_key_head(struct bytes key, size_t skip)
{
    uint32_t head = 0;

    decree_assert(skip < 1 << 24); /* a part of a stored key */
    if (key.len >= skip + sizeof(head)) {
        memcpy(&head, key.data + skip, sizeof(head));
        return be32toh(head);
    }
    for (size_t i = skip; i < key.len; i++) {
        head |= (uint32_t)key.data[i] << (24 - 8 * (i - skip));
    }
    return head;
}

/* The first i with heads[i] >= head. Has no branch that depends on data. */
static inline size_t index_heads_lower(const struct index_node *n, uint32_t head)
{
    const uint32_t *base = n->heads;
    size_t len = n->n;

    decree_assert(len <= NODE_KEYS);
    while (len > 1) {
        size_t half = len / 2;

        base += base[half - 1] < head ? half : 0;
        len -= half;
    }
    return (size_t)(base - n->heads) + (len == 1 && *base < head);
}

/* The first i with a key at or above `key`; *ret_equal: it is `key` itself. */
size_t index_node_lower(const struct index_node *n, struct bytes key, bool *ret_equal);

/* The child for `key`. A separator equal to `key` sends it to the right. */
static inline size_t index_inner_child(const struct index_inner *n, struct bytes key)
{
    bool equal;
    size_t i = index_node_lower(&n->node, key, &equal);

    decree_assert(i + equal <= n->node.n);
    return i + (equal ? 1 : 0);
}

/* Key i was inserted: n->n already counts it; this updates `skip` and heads. */
void index_node_key_added(struct index_node *n, size_t i);
/* Key i was removed: this updates n->n and heads. */
void index_node_key_removed(struct index_node *n, size_t i);
/* Recomputes `skip` and all heads, after a change of many keys. */
void index_node_rehead(struct index_node *n);

/* An empty leaf; free() frees it. An empty inner node consists of zeros. */
struct index_leaf *index_leaf_new(void);
/* The number of live keys in and below n. */
uint64_t index_node_live(const struct index_node *n);
/* Sets the count and the weight of child[i]. */
void index_inner_recount(struct index_inner *n, size_t i);

/* The shortest key above `left` and not above `right`. The caller owns it. */
struct bytes index_sep_between(struct bytes left, struct bytes right);
void index_sep_free(struct bytes sep);

#endif
