/* The nodes of the index: search, upkeep of skip and heads, allocation. */
#include "index_node.h"

#include "alloc.h"

size_t index_node_lower(const struct index_node *n, struct bytes key, bool *ret_equal)
{
    size_t lo, hi;
    uint32_t head;

    decree_assert(n->n <= NODE_KEYS);
    *ret_equal = false;
    if (n->n == 0) {
        return 0;
    }
    if (n->skip > 0) {
        struct bytes common = bytes_make(index_node_key(n, 0).data, n->skip);
        int c = bytes_cmp(bytes_make(key.data, MIN(key.len, (size_t)n->skip)), common);

        if (c != 0) {
            return c < 0 ? 0 : n->n;
        }
    }
    head = index_key_head(key, n->skip);
    lo = index_heads_lower(n, head);
    if (lo == n->n || n->heads[lo] != head) {
        return lo;
    }
    hi = head < UINT32_MAX ? index_heads_lower(n, head + 1) : n->n;
    while (lo < hi) {
        size_t mid = lo + (hi - lo) / 2;
        int c = bytes_cmp(index_node_key(n, mid), key);

        if (c == 0) {
            *ret_equal = true;
            return mid;
        }
        if (c < 0) {
            lo = mid + 1;
        } else {
            hi = mid;
        }
    }
    return lo;
}

/* ---- keeping skip and heads ---- */

static size_t common_prefix(struct bytes a, struct bytes b)
{
    size_t n = MIN(a.len, b.len), i = 0;

    decree_assert(n == 0 || (a.data != NULL && b.data != NULL));
    while (i < n && a.data[i] == b.data[i]) {
        i++;
    }
    return i;
}

static void fill_heads(struct index_node *n)
{
    for (size_t i = 0; i < n->n; i++) {
        n->heads[i] = index_key_head(index_node_key(n, i), n->skip);
    }
    decree_assert(n->n == 0 || n->heads[0] <= n->heads[n->n - 1]);
}

void index_node_rehead(struct index_node *n)
{
    n->skip = 0;
    if (n->n > 1) {
        struct bytes first = index_node_key(n, 0), last = index_node_key(n, n->n - 1u);

        decree_assert(bytes_cmp(first, last) < 0); /* so all keys between share their prefix */
        n->skip = (uint32_t)common_prefix(first, last);
    }
    fill_heads(n);
}

void index_node_key_added(struct index_node *n, size_t i)
{
    struct bytes key = index_node_key(n, i);
    size_t common = n->n > 1 ? common_prefix(key, index_node_key(n, i == 0 ? 1 : 0)) : 0;

    decree_assert(i < n->n && n->n <= NODE_KEYS);
    if (common < n->skip) {
        n->skip = (uint32_t)common;
        fill_heads(n);
        return;
    }
    memmove(n->heads + i + 1, n->heads + i, (n->n - 1u - i) * sizeof(*n->heads));
    n->heads[i] = index_key_head(key, n->skip);
}

void index_node_key_removed(struct index_node *n, size_t i)
{
    decree_assert(i < n->n);
    n->n--;
    memmove(n->heads + i, n->heads + i + 1, (n->n - i) * sizeof(*n->heads));
    if (n->n == 0) {
        n->skip = 0;
    }
}

/* ---- nodes ---- */

struct index_leaf *index_leaf_new(void)
{
    struct index_leaf *l = xcalloc(1, sizeof(*l));

    l->node.is_leaf = true;
    decree_assert(index_node_live(&l->node) == 0);
    return l;
}

void index_sep_free(struct bytes sep)
{
    decree_assert(sep.len > 0);
    free((void *)(uintptr_t)sep.data);
}

struct bytes index_sep_between(struct bytes left, struct bytes right)
{
    size_t len = common_prefix(left, right) + 1;

    decree_assert(len <= right.len);
    return bytes_make(xmemdup(right.data, len), len);
}

uint64_t index_node_live(const struct index_node *n)
{
    uint64_t live = 0;

    decree_assert(n->n <= NODE_KEYS);
    if (n->is_leaf) {
        return n->n - (uint64_t)__builtin_popcountll(index_const_leaf(n)->dead);
    }
    for (size_t i = 0; i <= n->n; i++) {
        live += index_const_inner(n)->live[i];
    }
    return live;
}

void index_inner_recount(struct index_inner *n, size_t i)
{
    const struct index_node *child = n->child[i];

    decree_assert(i <= n->node.n);
    n->live[i] = index_node_live(child);
    n->weight[i] = 0;
    for (size_t k = 0; k < child->n + (child->is_leaf ? 0u : 1u); k++) {
        n->weight[i] += child->is_leaf ? index_const_leaf(child)->weight[k]
                                       : index_const_inner(child)->weight[k];
    }
}
