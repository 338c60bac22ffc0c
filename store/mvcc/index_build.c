/* Builds an index from sorted keys: first the leaves from left to right, then each level of inner
 * nodes. */
#include "alloc.h"
#include "index.h"
#include "index_node.h"

enum { BUILD_FILL = NODE_KEYS - 4 /* keys per node, with room for a few more before it splits */ };

void index_builder_add(struct index_builder *b, struct version *v)
{
    if (b->last == NULL || b->last->node.n == BUILD_FILL) {
        struct index_leaf *l = index_leaf_new();

        if (b->last != NULL) {
            b->last->next = l;
        }
        LIST_ADD(b->leaves, b->n) = &l->node;
        b->last = l;
    }
    decree_assert(b->last->node.n == 0 ||
        bytes_cmp(version_key(b->last->v[b->last->node.n - 1]), version_key(v)) < 0);
    b->last->dead |= (uint64_t)version_is_tombstone(v) << b->last->node.n;
    b->last->v[b->last->node.n++] = v;
    b->keys++;
    b->live += !version_is_tombstone(v);
}

/* The first or the last key below n. */
static struct bytes outer_key(const struct index_node *n, bool last)
{
    while (!n->is_leaf) {
        n = index_const_inner(n)->child[last ? n->n : 0];
    }
    decree_assert(n->n > 0);
    return index_node_key(n, last ? n->n - 1u : 0);
}

/* Builds the next level: groups children into inner nodes and returns the number of these. */
static size_t build_level(struct index_node **nodes, size_t n)
{
    size_t n_up = 0;

    decree_assert(n > 1);
    for (size_t i = 0; i < n;) {
        struct index_inner *up = xcalloc(1, sizeof(*up));
        size_t take = MIN(n - i, (size_t)BUILD_FILL);

        for (size_t c = 0; c < take; c++) {
            up->child[c] = nodes[i + c];
            up->live[c] = index_node_live(nodes[i + c]);
            if (c > 0) {
                up->sep[c - 1] = index_sep_between(
                    outer_key(nodes[i + c - 1], true), outer_key(nodes[i + c], false));
            }
        }
        up->node.n = (uint16_t)(take - 1);
        index_node_rehead(&up->node);
        nodes[n_up++] = &up->node;
        i += take;
    }
    return n_up;
}

struct index index_builder_finish(struct index_builder *b)
{
    struct index x = {.keys = b->keys, .live = b->live};
    size_t n = b->n;

    for (size_t i = 0; i < n; i++) {
        index_node_rehead(b->leaves[i]);
    }
    while (n > 1) {
        n = build_level(b->leaves, n);
    }
    decree_assert((n == 0) == (b->keys == 0) && b->live <= b->keys);
    x.root = n == 1 ? b->leaves[0] : NULL;
    free(b->leaves);
    *b = (struct index_builder){0};
    return x;
}
