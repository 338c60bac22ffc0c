/* A heap with the last version of the order at its root. When `max` versions are kept, the root
 * gives way to a version that sorts before it. When all are added, the heap is sorted in place: the
 * root moves to the end of the array, again and again.
 *
 * Reverse order of keys needs no sorting, because versions arrive in the order of their keys. The
 * last `max` versions stay in a ring, which is read from its end. */
#include "version_sort.h"

#include "alloc.h"

void version_sort_deinit(struct version_sort *s)
{
    decree_assert(s->n <= s->max && s->n <= s->seen);
    free(s->v);
    *s = (struct version_sort){0};
}

static int compare_bytes(struct version_sort *s, struct bytes a, struct bytes b)
{
    decree_assert(!s->reverse);
    s->compared += MIN(a.len, b.len) / SORT_COMPARED_BYTES;
    return bytes_cmp(a, b);
}

static int64_t compare(struct version_sort *s, const struct version *a, const struct version *b)
{
    int64_t c = 0; /* revisions and versions are not negative, so their differences fit */

    decree_assert(!s->reverse);
    switch (s->target) {
    case SORT_VERSION:
        c = a->version - b->version;
        break;
    case SORT_CREATE:
        c = a->create - b->create;
        break;
    case SORT_MOD:
        c = a->mod - b->mod;
        break;
    case SORT_VALUE:
        c = compare_bytes(s, version_value(a), version_value(b));
        break;
    case SORT_KEY:
    case SORT_TARGET_END:
        break;
    }
    c = s->descend ? -c : c;
    return c != 0 ? c : compare_bytes(s, version_key(a), version_key(b));
}

/* Puts v into the heap of n versions, from the root down. */
static void sink(struct version_sort *s, size_t n, const struct version *v)
{
    size_t i = 0;

    decree_assert(n > 0 && n <= s->n);
    for (;;) {
        size_t c = 2 * i + 1;

        if (c + 1 < n && compare(s, s->v[c + 1], s->v[c]) > 0) {
            c++;
        }
        if (c >= n || compare(s, s->v[c], v) <= 0) {
            break;
        }
        s->v[i] = s->v[c];
        i = c;
    }
    s->v[i] = v;
}

static void rise(struct version_sort *s, size_t i, const struct version *v)
{
    decree_assert(i < s->cap);
    while (i > 0 && compare(s, v, s->v[(i - 1) / 2]) > 0) {
        s->v[i] = s->v[(i - 1) / 2];
        i = (i - 1) / 2;
    }
    s->v[i] = v;
}

size_t version_sort_add(struct version_sort *s, const struct version *v)
{
    decree_assert(s->max > 0 && (s->reverse || s->heap == s->n));
    s->compared = 0;
    if (s->n < s->max) {
        s->v = xgrow(s->v, s->n, &s->cap, sizeof(struct version *));
        s->v[s->n++] = v;
        if (!s->reverse) {
            s->heap = s->n;
            rise(s, s->n - 1, v);
        }
    } else if (s->reverse) {
        s->v[s->seen % s->max] = v;
    } else if (compare(s, v, s->v[0]) < 0) {
        sink(s, s->n, v);
    }
    s->seen++;
    return s->compared;
}

bool version_sort_step(struct version_sort *s, size_t *steps)
{
    decree_assert(s->heap <= s->n);
    while (s->heap > 1 && *steps > 0) {
        const struct version *last = s->v[0], *v = s->v[--s->heap];

        s->compared = 0;
        sink(s, s->heap, v);
        s->v[s->heap] = last;
        *steps -= MIN(*steps, 1 + s->compared);
    }
    return s->heap > 1;
}

const struct version *version_sort_at(const struct version_sort *s, size_t i)
{
    decree_assert(i < s->n && s->heap <= 1);
    return s->reverse ? s->v[(s->seen - 1 - i) % s->max] : s->v[i];
}
