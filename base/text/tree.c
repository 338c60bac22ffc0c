/* An array of entries, with their bytes in an arena. Since the last entry of a key wins, a reader
 * can replay a history of puts and deletes by adding them in their order. */
#include "tree.h"

#include "buf.h"

void tree_deinit(struct tree *t)
{
    free(t->entries);
    arena_deinit(&t->memory);
    *t = (struct tree){0};
}

void tree_add(struct tree *t, struct tree_entry e)
{
    e.key = arena_copy(&t->memory, e.key);
    e.value = arena_copy(&t->memory, e.value);
    t->entries = xgrow(t->entries, t->n, &t->cap, sizeof(e));
    t->entries[t->n++] = e;
}

static int by_key(const void *a, const void *b)
{
    const struct tree_entry *x = a, *y = b;

    return bytes_cmp(x->key, y->key);
}

static int by_key_and_order(const void *a, const void *b)
{
    const struct tree_entry *x = a, *y = b;
    int c = by_key(a, b);

    return c != 0 ? c : (x->order > y->order) - (x->order < y->order);
}

struct bytes tree_sort(struct tree *t)
{
    struct bytes twice = {0};
    size_t kept = 0;

    for (size_t i = 0; i < t->n; i++) {
        t->entries[i].order = i;
    }
    if (t->n > 1) {
        qsort(t->entries, t->n, sizeof(*t->entries), by_key_and_order);
    }
    for (size_t i = 0; i < t->n; i++) {
        const struct tree_entry *e = &t->entries[i];

        if (i + 1 < t->n && bytes_eq(e->key, e[1].key)) {
            twice = e->key;
        } else if (!e->is_deleted) {
            t->entries[kept++] = *e;
        }
    }
    t->n = kept;
    return twice;
}

const struct tree_entry *tree_find(const struct tree *t, struct bytes key)
{
    const struct tree_entry wanted = {.key = key};

    return t->n != 0 ? bsearch(&wanted, t->entries, t->n, sizeof(wanted), by_key) : NULL;
}

size_t tree_seek(const struct tree *t, struct bytes key)
{
    size_t low = 0, high = t->n;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (bytes_cmp(t->entries[middle].key, key) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct tree_span tree_below(const struct tree *t, struct bytes key)
{
    _cleanup_strbuf_ struct strbuf bound = {0};
    size_t first;

    if (t->n == 0) {
        return (struct tree_span){0};
    }
    strbuf_append_bytes(&bound, key);
    strbuf_append_char(&bound, '/');
    first = tree_seek(t, strbuf_bytes(&bound));
    bound.data[key.len] = '/' + 1;
    return (struct tree_span){t->entries + first, t->entries + tree_seek(t, strbuf_bytes(&bound))};
}

bool tree_has_at_or_below(const struct tree *t, struct bytes key)
{
    const struct tree_span below = tree_below(t, key);

    return below.first != below.end || tree_find(t, key) != NULL;
}

void tree_add_all(struct tree *t, const struct tree *from)
{
    for (size_t i = 0; i < from->n; i++) {
        tree_add(t, from->entries[i]);
    }
    (void)tree_sort(t);
}

size_t tree_drop_leased(struct tree *t)
{
    size_t before = t->n;

    t->n = 0;
    for (size_t i = 0; i < before; i++) {
        if (!t->entries[i].is_leased) {
            t->entries[t->n++] = t->entries[i];
        }
    }
    return before - t->n;
}

void tree_forget_leases(struct tree *t)
{
    for (size_t i = 0; i < t->n; i++) {
        t->entries[i].is_leased = false;
    }
}
