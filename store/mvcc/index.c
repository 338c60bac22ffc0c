/* The B+tree: reading, inserting, removing.
 *
 * A full node splits in the middle, or at its end if the new key comes last, so ascending keys
 * leave full nodes behind. A nearly empty node merges with a neighbour if both fit into one node.
 * Keys never move between neighbours otherwise, so a single node may have any number of keys, but
 * two neighbours are never both nearly empty. */
#include "index.h"

#include "alloc.h"
#include "index_node.h"

enum {
    NODE_FEW = NODE_KEYS / 4,        /* with fewer keys a node tries to merge */
    NODE_MERGED = NODE_KEYS * 3 / 4, /* most keys after a merge, so that no split follows soon */
};

/* The path from the root to a leaf: inner nodes, and the child taken in each. */
struct path {
    struct {
        struct index_inner *inner;
        size_t i;
    } at[INDEX_DEPTH_MAX];
    size_t n;
};

/* Returns NULL if no key is left below n, and frees n then. */
static struct version *take_last(struct index_node *n)
{
    decree_assert(n->n <= NODE_KEYS);
    if (n->is_leaf && n->n > 0) {
        return index_as_leaf(n)->v[--n->n];
    }
    while (!n->is_leaf) {
        struct version *v = take_last(index_as_inner(n)->child[n->n]);

        if (v != NULL) {
            return v;
        }
        if (n->n == 0) {
            break;
        }
        index_sep_free(index_as_inner(n)->sep[--n->n]);
    }
    free(n);
    return NULL;
}

struct version *index_dismantle(struct index *x)
{
    struct version *v = x->root != NULL ? take_last(x->root) : NULL;

    decree_assert(x->root != NULL || x->keys == 0);
    if (v == NULL) {
        *x = (struct index){0};
    }
    return v;
}

/* ---- reading ---- */

static uint64_t bits_below(size_t i)
{
    decree_assert(i <= NODE_KEYS);
    return i == 0 ? 0 : UINT64_MAX >> (64 - i);
}

/* The node is probably not in the cache: request all lines for its search at once. */
static void node_prefetch(const struct index_node *n)
{
    const char *p = (const char *)n;

    decree_assert(n != NULL); /* a look into the node would wait for the memory */
    for (size_t at = 0; at < sizeof(*n); at += 64) {
        __builtin_prefetch(p + at);
    }
}

static const struct index_leaf *find_leaf(const struct index *x, struct bytes key)
{
    const struct index_node *n = x->root;

    decree_assert(n != NULL || x->keys == 0);
    while (n != NULL && !n->is_leaf) {
        const struct index_inner *inner = index_const_inner(n);

        n = inner->child[index_inner_child(inner, key)];
        node_prefetch(n);
    }
    return n != NULL ? index_const_leaf(n) : NULL;
}

/* Finds `key` in the leaf, like index_node_lower. It first tries the key with the right head:
 * comparing that key also checks the common prefix, which saves a look at another key. */
static size_t leaf_find(const struct index_leaf *l, struct bytes key, bool *ret_equal)
{
    size_t i = index_heads_lower(&l->node, index_key_head(key, l->node.skip));

    decree_assert(l->node.is_leaf && i <= l->node.n);
    if (i < l->node.n && bytes_eq(version_key(l->v[i]), key)) {
        *ret_equal = true;
        return i;
    }
    return index_node_lower(&l->node, key, ret_equal);
}

struct version *index_find(const struct index *x, struct bytes key)
{
    const struct index_leaf *l = find_leaf(x, key);
    bool equal = false;
    size_t i = l != NULL ? leaf_find(l, key, &equal) : 0;

    decree_assert(!equal || i < l->node.n);
    return equal ? l->v[i] : NULL;
}

struct index_cursor index_seek(const struct index *x, struct bytes key)
{
    struct index_cursor c = {.leaf = find_leaf(x, key)};
    bool equal;

    if (c.leaf != NULL) {
        c.i = index_node_lower(&c.leaf->node, key, &equal);
    }
    decree_assert(c.leaf == NULL || c.i <= c.leaf->node.n);
    return c;
}

uint64_t index_rank(const struct index *x, struct bytes key)
{
    const struct index_node *n = x->root;
    uint64_t rank = 0;
    size_t below;
    bool equal;

    if (n == NULL) {
        return 0;
    }
    while (!n->is_leaf) {
        const struct index_inner *inner = index_const_inner(n);
        size_t child = index_inner_child(inner, key);

        for (size_t i = 0; i < child; i++) {
            rank += inner->live[i];
        }
        n = inner->child[child];
        node_prefetch(n);
    }
    below = index_node_lower(n, key, &equal);
    rank += below - (size_t)__builtin_popcountll(index_const_leaf(n)->dead & bits_below(below));
    decree_assert(rank <= x->live);
    return rank;
}

struct index_cursor index_seek_live(const struct index *x, struct bytes key)
{
    uint64_t rank = index_rank(x, key), live;
    const struct index_node *n = x->root;

    if (rank == x->live) {
        return (struct index_cursor){0};
    }
    while (!n->is_leaf) {
        const struct index_inner *inner = index_const_inner(n);
        size_t child = 0;

        for (; rank >= inner->live[child]; child++) {
            rank -= inner->live[child];
        }
        n = inner->child[child];
    }
    for (live = ~index_const_leaf(n)->dead; rank > 0; rank--) {
        live &= live - 1;
    }
    decree_assert(live != 0 && __builtin_ctzll(live) < n->n);
    return (struct index_cursor){index_const_leaf(n), (size_t)__builtin_ctzll(live)};
}

static bool is_live(const struct index *x, struct bytes key)
{
    const struct version *v = index_find(x, key);

    decree_assert(v == NULL || x->keys > 0);
    return v != NULL && !version_is_tombstone(v);
}

struct index_span index_span(const struct index *x, const struct key_range *r)
{
    uint64_t first = index_rank(x, r->start), end = first;

    if (r->kind == KEY_SINGLE) {
        end += is_live(x, r->start);
    } else if (r->kind == KEY_FROM) {
        end = x->live;
    } else if (!key_range_is_empty(r)) {
        end = index_rank(x, r->end);
    }
    decree_assert(first <= end);
    return (struct index_span){.first = first, .n = end - first};
}

uint64_t index_count(const struct index *x, const struct key_range *r)
{
    decree_assert(x->live <= x->keys);
    return r->kind == KEY_SINGLE ? is_live(x, r->start) : index_span(x, r).n;
}

uint64_t index_weight(const struct index *x, uint64_t n)
{
    const struct index_node *node = x->root;
    uint64_t weight = 0;

    decree_assert(n <= x->live);
    while (n > 0 && !node->is_leaf) {
        const struct index_inner *inner = index_const_inner(node);
        size_t child = 0;

        for (; n > inner->live[child]; child++) {
            n -= inner->live[child];
            weight += inner->weight[child];
        }
        if (inner->weight[child] == 0) {
            return weight; /* only small keys lie below, and their nodes are rarely in the cache */
        }
        node = inner->child[child];
    }
    for (size_t i = 0; n > 0; i++) {
        weight += index_const_leaf(node)->weight[i];
        n -= ~index_const_leaf(node)->dead >> i & 1;
    }
    return weight;
}

/* ---- writing ---- */

static struct index_leaf *descend(struct index *x, struct bytes key, struct path *p)
{
    struct index_node *n = x->root;

    p->n = 0;
    while (!n->is_leaf) {
        struct index_inner *inner = index_as_inner(n);
        size_t i = index_inner_child(inner, key);

        decree_assert(p->n < INDEX_DEPTH_MAX);
        p->at[p->n].inner = inner;
        p->at[p->n++].i = i;
        n = inner->child[i];
        node_prefetch(n);
    }
    return index_as_leaf(n);
}

static void leaf_insert(struct index_leaf *l, size_t i, struct version *v)
{
    uint64_t low = bits_below(i);

    decree_assert(i <= l->node.n && l->node.n < NODE_KEYS);
    memmove(l->v + i + 1, l->v + i, (l->node.n - i) * sizeof(struct version *));
    memmove(l->weight + i + 1, l->weight + i, (l->node.n - i) * sizeof(*l->weight));
    l->v[i] = v;
    l->weight[i] = index_weight_of(v);
    l->dead = (l->dead & low) | (l->dead & ~low) << 1;
    l->dead |= (uint64_t)version_is_tombstone(v) << i;
    l->node.n++;
    index_node_key_added(&l->node, i);
}

/* Moves the entries from i on into a new leaf on the right. */
static struct index_leaf *leaf_split(struct index_leaf *l, size_t i)
{
    struct index_leaf *right = index_leaf_new();

    decree_assert(i > 0 && i <= l->node.n);
    right->node.n = (uint16_t)(l->node.n - i);
    memcpy(right->v, l->v + i, right->node.n * sizeof(struct version *));
    memcpy(right->weight, l->weight + i, right->node.n * sizeof(*l->weight));
    right->dead = i < NODE_KEYS ? l->dead >> i : 0;
    right->next = l->next;
    l->next = right;
    l->node.n = (uint16_t)i;
    l->dead &= bits_below(i);
    index_node_rehead(&l->node);
    index_node_rehead(&right->node);
    return right;
}

/* Inserts a child to the right of child[i]. The caller recounts both. */
static void inner_insert(
    struct index_inner *n, size_t i, struct bytes sep_consume, struct index_node *right)
{
    size_t after = n->node.n - i;

    decree_assert(i <= n->node.n && n->node.n < NODE_KEYS);
    memmove(n->sep + i + 1, n->sep + i, after * sizeof(*n->sep));
    memmove(n->child + i + 2, n->child + i + 1, after * sizeof(struct index_node *));
    memmove(n->live + i + 2, n->live + i + 1, after * sizeof(*n->live));
    memmove(n->weight + i + 2, n->weight + i + 1, after * sizeof(*n->weight));
    n->sep[i] = sep_consume;
    n->child[i + 1] = right;
    n->node.n++;
    index_node_key_added(&n->node, i);
}

/* Moves the children from i + 1 on into a new node; *ret_sep is the separator between the two
 * nodes. */
static struct index_inner *inner_split(struct index_inner *n, size_t i, struct bytes *ret_sep)
{
    struct index_inner *right = xcalloc(1, sizeof(*right));

    decree_assert(i < n->node.n);
    *ret_sep = n->sep[i];
    right->node.n = (uint16_t)(n->node.n - i - 1);
    memcpy(right->sep, n->sep + i + 1, right->node.n * sizeof(*n->sep));
    memcpy(right->child, n->child + i + 1, (right->node.n + 1u) * sizeof(struct index_node *));
    memcpy(right->live, n->live + i + 1, (right->node.n + 1u) * sizeof(*n->live));
    memcpy(right->weight, n->weight + i + 1, (right->node.n + 1u) * sizeof(*n->weight));
    n->node.n = (uint16_t)i;
    index_node_rehead(&n->node);
    index_node_rehead(&right->node);
    return right;
}

/* The node `left` at the end of the path has a new neighbour to its right: adds it to the
 * ancestors, which may split in turn. */
static void grow_up(struct index *x, struct path *p, struct index_node *left, struct bytes sep,
    struct index_node *right)
{
    decree_assert(sep.len > 0);
    while (p->n > 0) {
        struct index_inner *n = p->at[--p->n].inner;
        struct index_inner *target = n;
        size_t i = p->at[p->n].i;
        struct index_inner *new_right = NULL;
        struct bytes new_sep = {0};

        if (n->node.n == NODE_KEYS) {
            size_t cut = i == NODE_KEYS ? NODE_KEYS - 2u : NODE_KEYS / 2u;

            new_right = inner_split(n, cut, &new_sep);
            if (i > cut) {
                target = new_right;
                i -= cut + 1;
            }
        }
        inner_insert(target, i, sep, right);
        index_inner_recount(target, i);
        index_inner_recount(target, i + 1);
        if (new_right == NULL) {
            return;
        }
        left = &n->node;
        right = &new_right->node;
        sep = new_sep;
    }
    struct index_inner *root = xcalloc(1, sizeof(*root));

    root->child[0] = left;
    inner_insert(root, 0, sep, right);
    index_inner_recount(root, 0);
    index_inner_recount(root, 1);
    x->root = &root->node;
}

/* Adds to the counts and weights along the path. Negative numbers come in two's complement. */
static void path_add(struct index *x, struct path *p, uint64_t live, uint64_t weight)
{
    x->live += live;
    decree_assert(x->live <= x->keys);
    for (size_t d = 0; d < p->n && (live | weight) != 0; d++) {
        p->at[d].inner->live[p->at[d].i] += live;
        p->at[d].inner->weight[p->at[d].i] += weight;
    }
}

static void insert_new(
    struct index *x, struct path *p, struct index_leaf *l, size_t i, struct version *v)
{
    struct index_leaf *right;
    size_t cut;

    x->keys++;
    path_add(x, p, !version_is_tombstone(v), index_weight_of(v));
    if (l->node.n < NODE_KEYS) {
        leaf_insert(l, i, v);
        return;
    }
    cut = i == NODE_KEYS ? NODE_KEYS : NODE_KEYS / 2u;
    right = leaf_split(l, cut);
    if (i > cut || cut == NODE_KEYS) {
        leaf_insert(right, i - cut, v);
    } else {
        leaf_insert(l, i, v);
    }
    grow_up(x, p, &l->node,
        index_sep_between(version_key(l->v[l->node.n - 1u]), version_key(right->v[0])),
        &right->node);
    decree_assert(index_node_live(x->root) == x->live);
}

struct version *index_put(struct index *x, struct version *v)
{
    struct path p;
    struct index_leaf *l;
    struct version *old;
    bool equal;
    size_t i;

    if (x->root == NULL) {
        x->root = &index_leaf_new()->node;
    }
    l = descend(x, version_key(v), &p);
    i = leaf_find(l, version_key(v), &equal);
    if (!equal) {
        insert_new(x, &p, l, i, v);
        return NULL;
    }
    old = l->v[i];
    l->v[i] = v;
    l->dead = (l->dead & ~(UINT64_C(1) << i)) | (uint64_t)version_is_tombstone(v) << i;
    path_add(x, &p, (uint64_t)version_is_tombstone(old) - (uint64_t)version_is_tombstone(v),
        (uint64_t)index_weight_of(v) - index_weight_of(old));
    l->weight[i] = index_weight_of(v);
    decree_assert(x->live <= x->keys);
    return old;
}

/* ---- removing ---- */

/* Removes child[i + 1] and the separator before it. */
static void inner_remove(struct index_inner *n, size_t i)
{
    size_t after = n->node.n - i - 1u;

    decree_assert(i < n->node.n);
    index_sep_free(n->sep[i]);
    memmove(n->sep + i, n->sep + i + 1, after * sizeof(*n->sep));
    memmove(n->child + i + 1, n->child + i + 2, after * sizeof(struct index_node *));
    memmove(n->live + i + 1, n->live + i + 2, after * sizeof(*n->live));
    memmove(n->weight + i + 1, n->weight + i + 2, after * sizeof(*n->weight));
    index_node_key_removed(&n->node, i);
}

static void merge_leaves(struct index_leaf *l, struct index_leaf *right)
{
    decree_assert(l->node.n + right->node.n <= NODE_KEYS);
    memcpy(l->v + l->node.n, right->v, right->node.n * sizeof(struct version *));
    memcpy(l->weight + l->node.n, right->weight, right->node.n * sizeof(*l->weight));
    if (l->node.n < NODE_KEYS) {
        l->dead |= right->dead << l->node.n;
    }
    l->node.n = (uint16_t)(l->node.n + right->node.n);
    l->next = right->next;
    index_node_rehead(&l->node);
}

static void merge_inners(struct index_inner *l, struct index_inner *right, struct bytes sep)
{
    size_t at = l->node.n + 1u;

    decree_assert(at + right->node.n <= NODE_KEYS);
    l->sep[l->node.n] = bytes_make(xmemdup(sep.data, sep.len), sep.len);
    memcpy(l->sep + at, right->sep, right->node.n * sizeof(*l->sep));
    memcpy(l->child + at, right->child, (right->node.n + 1u) * sizeof(struct index_node *));
    memcpy(l->live + at, right->live, (right->node.n + 1u) * sizeof(*l->live));
    memcpy(l->weight + at, right->weight, (right->node.n + 1u) * sizeof(*l->weight));
    l->node.n = (uint16_t)(at + right->node.n);
    index_node_rehead(&l->node);
}

/* Merges child[i] and child[i + 1] if they fit into a single node, and always if a leaf is
 * empty. */
static bool try_merge(struct index_inner *n, size_t i)
{
    struct index_node *l = n->child[i], *right = n->child[i + 1];
    bool empty = l->is_leaf && (l->n == 0 || right->n == 0);

    decree_assert(i < n->node.n && l->is_leaf == right->is_leaf);
    if (l->n + right->n + 1u > NODE_MERGED && !empty) {
        return false;
    }
    if (l->is_leaf) {
        merge_leaves(index_as_leaf(l), index_as_leaf(right));
    } else {
        merge_inners(index_as_inner(l), index_as_inner(right), n->sep[i]);
    }
    free(right);
    n->live[i] += n->live[i + 1];
    n->weight[i] += n->weight[i + 1];
    inner_remove(n, i);
    return true;
}

static void shrink_up(struct index *x, struct path *p, struct index_node *node)
{
    while (p->n > 0 && node->n < NODE_FEW) {
        struct index_inner *n = p->at[--p->n].inner;
        size_t i = p->at[p->n].i;

        if (!(i < n->node.n && try_merge(n, i)) && !(i > 0 && try_merge(n, i - 1))) {
            return;
        }
        node = &n->node;
    }
    while (!x->root->is_leaf && x->root->n == 0) {
        struct index_node *only = index_as_inner(x->root)->child[0];

        free(x->root);
        x->root = only;
    }
    decree_assert(index_node_live(x->root) == x->live);
}

void index_remove(struct index *x, struct bytes key)
{
    struct path p;
    struct index_leaf *l = descend(x, key, &p);
    bool equal;
    size_t i = index_node_lower(&l->node, key, &equal);
    uint64_t low = bits_below(i);

    decree_assert(equal && (l->dead >> i & 1) != 0);
    l->dead = (l->dead & low) | (l->dead >> 1 & ~low);
    memmove(l->v + i, l->v + i + 1, (l->node.n - i - 1u) * sizeof(struct version *));
    memmove(l->weight + i, l->weight + i + 1, (l->node.n - i - 1u) * sizeof(*l->weight));
    index_node_key_removed(&l->node, i);
    x->keys--;
    shrink_up(x, &p, &l->node);
}
