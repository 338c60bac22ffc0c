/* A treap: a search tree by key, and a heap by priority. The priority of a version is a hash of its
 * address, which takes no memory and which clients cannot choose. So depths are logarithmic and
 * recursion is safe. The shape of the tree differs between members, but no result shows it. */
#include "lease_keys.h"

#include "splitmix.h"

static uint64_t priority(const struct version *v)
{
    uint64_t address = (uintptr_t)v;

    decree_assert(v->leased);
    return splitmix_next(&address);
}

/* The link below `at` that leads to the key of v. */
static struct version **toward(struct version *at, const struct version *v)
{
    int c = bytes_cmp(version_key(v), version_key(at));

    decree_assert(c != 0);
    return c < 0 ? &version_lease(at)->left : &version_lease(at)->right;
}

void lease_keys_add(struct lease_keys *s, struct version *v)
{
    struct version **link = &s->root;
    struct version **below = &version_lease(v)->left, **above = &version_lease(v)->right;
    uint64_t own = priority(v);

    decree_assert((s->root == NULL) == (s->n == 0));
    while (*link != NULL && priority(*link) > own) {
        link = toward(*link, v);
    }
    for (struct version *rest = *link; rest != NULL;) { /* splits the subtree at the key of v */
        struct version **next = toward(rest, v);

        if (next == &version_lease(rest)->right) {
            *below = rest;
            below = next;
        } else {
            *above = rest;
            above = next;
        }
        rest = *next;
    }
    *below = *above = NULL;
    *link = v;
    s->n++;
}

static struct version *join(struct version *below, struct version *above)
{
    if (below == NULL || above == NULL) {
        return below != NULL ? below : above;
    }
    decree_assert(below != above);
    if (priority(below) > priority(above)) {
        version_lease(below)->right = join(version_lease(below)->right, above);
        return below;
    }
    version_lease(above)->left = join(below, version_lease(above)->left);
    return above;
}

void lease_keys_remove(struct lease_keys *s, struct version *v)
{
    struct version **link = &s->root;

    while (*link != v) {
        decree_assert(*link != NULL);
        link = toward(*link, v);
    }
    *link = join(version_lease(v)->left, version_lease(v)->right);
    s->n--;
}

struct bytes lease_keys_from(const struct lease_keys *s, struct bytes from)
{
    struct bytes found = {0};

    for (struct version *v = s->root; v != NULL;) {
        decree_assert(!v->superseded);
        if (bytes_cmp(version_key(v), from) >= 0) {
            found = version_key(v);
            v = version_lease(v)->left;
        } else {
            v = version_lease(v)->right;
        }
    }
    return found;
}

static struct bytes *list_below(struct version *v, struct bytes *to)
{
    for (; v != NULL; v = version_lease(v)->right) {
        decree_assert(!v->superseded);
        __builtin_prefetch(version_lease(v)->right);
        to = list_below(version_lease(v)->left, to);
        *to++ = version_key(v);
    }
    return to;
}

void lease_keys_list(const struct lease_keys *s, struct bytes *ret_keys)
{
    const struct bytes *end = list_below(s->root, ret_keys);

    decree_assert(end == ret_keys + s->n);
}
