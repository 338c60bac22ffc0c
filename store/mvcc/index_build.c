/* Builds an index from sorted keys, from left to right. A full node goes into its parent at once,
 * while its keys are still in the processor's cache, so no work is left for the end. */
#include "alloc.h"
#include "index.h"
#include "index_node.h"

enum { BUILD_FILL = NODE_KEYS - 4 /* keys per node, with room for a few more before it splits */ };

/* The first or the last key below n. */
static struct bytes outer_key(const struct index_node *n, bool last)
{
    while (!n->is_leaf) {
        n = index_const_inner(n)->child[last ? n->n : 0];
    }
    decree_assert(n->n > 0);
    return index_node_key(n, last ? n->n - 1u : 0);
}

/* Makes the open node of a level the last child of the open node above it. */
static void close_node(struct index_builder *b, size_t level)
{
    struct index_node *child = TAKE_PTR(b->open[level]);
    struct index_inner *up;

    decree_assert(level + 1 < INDEX_DEPTH_MAX);
    index_node_rehead(child);
    if (b->open[level + 1] != NULL && b->open[level + 1]->n + 1 == BUILD_FILL) {
        close_node(b, level + 1);
    }
    if (b->open[level + 1] == NULL) {
        up = xcalloc(1, sizeof(*up));
        b->open[level + 1] = &up->node;
    } else {
        up = index_as_inner(b->open[level + 1]);
        up->sep[up->node.n] =
            index_sep_between(outer_key(up->child[up->node.n], true), outer_key(child, false));
        up->node.n++;
    }
    up->child[up->node.n] = child;
    index_inner_recount(up, up->node.n);
}

void index_builder_add(struct index_builder *b, struct version *v)
{
    struct index_leaf *leaf = b->open[0] != NULL ? index_as_leaf(b->open[0]) : index_leaf_new();

    decree_assert(
        leaf->node.n == 0 || bytes_cmp(version_key(leaf->v[leaf->node.n - 1]), version_key(v)) < 0);
    if (leaf->node.n == BUILD_FILL) {
        close_node(b, 0);
        leaf->next = index_leaf_new();
        leaf = leaf->next;
    }
    b->open[0] = &leaf->node;
    leaf->dead |= (uint64_t)version_is_tombstone(v) << leaf->node.n;
    leaf->weight[leaf->node.n] = index_weight_of(v);
    leaf->v[leaf->node.n++] = v;
    b->keys++;
    b->live += !version_is_tombstone(v);
}

struct index index_builder_finish(struct index_builder *b)
{
    struct index x = {.keys = b->keys, .live = b->live};
    size_t level = 0;

    while (b->open[level + 1] != NULL) {
        close_node(b, level++);
    }
    x.root = b->open[level];
    decree_assert((x.root == NULL) == (x.keys == 0) && x.live <= x.keys);
    if (x.root != NULL) {
        index_node_rehead(x.root);
    }
    *b = (struct index_builder){0};
    return x;
}
