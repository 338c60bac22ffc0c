/* Intrusive hash table: the caller embeds the node in its objects, owns them, and compares keys
 * itself. The table grows a bucket at a time, and shrinks only by hmap_shrink. */
#ifndef DECREE_BASE_HMAP_H
#define DECREE_BASE_HMAP_H

#include <stdbool.h>

#include "alloc.h"
#include "bytes.h"

struct hmap_node {
    struct hmap_node *next;
    uint64_t hash;
};

struct hmap {
    struct hmap_node **buckets; /* owned */
    size_t cap;                 /* a power of two, or 0 before the first insert */
    size_t n_buckets;           /* in use: more than half of cap */
    size_t count;
    size_t pop_end; /* all buckets from here on are empty; keeps emptying a table linear */
};

static inline uint64_t hmap_hash_u64(uint64_t x)
{
    return bytes_hash(bytes_make(&x, sizeof(x)));
}

/* Frees the table, but not its objects. */
void hmap_deinit(struct hmap *m);
/* Adds node under hash. The caller makes sure that the key is new. */
void hmap_insert(struct hmap *m, struct hmap_node *node, uint64_t hash);
/* Removes node, which must be in m. */
void hmap_remove(struct hmap *m, struct hmap_node *node);
/* Call it after each hmap_remove, and the table keeps at most 8 pointers for each node. */
void hmap_shrink(struct hmap *m);
/* Returns a node with this hash, then the next node with the same hash, or NULL. */
struct hmap_node *hmap_first(const struct hmap *m, uint64_t hash);
struct hmap_node *hmap_next_same(const struct hmap_node *node);
/* Returns all nodes in any order; begin with NULL. m must not change meanwhile. To empty a table,
 * use hmap_pop. */
struct hmap_node *hmap_iter(const struct hmap *m, const struct hmap_node *after);
/* Removes and returns any node, or NULL if the table is empty. */
struct hmap_node *hmap_pop(struct hmap *m);
/* The node that hmap_pop would remove. */
struct hmap_node *hmap_any(struct hmap *m);

#endif
