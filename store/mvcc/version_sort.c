/* A heap with the last version of the order at its root. When `max` versions are kept, the root
 * gives way to a version that sorts before it. When all are added, the heap is sorted in place: the
 * root moves to the end of the array, again and again.
 *
 * Reverse order of keys needs no sorting, because versions arrive in the order of their keys. The
 * last `max` versions stay in a ring, which is read from its end. */
#include "version_sort.h"

#include "alloc.h"

enum { MOVE_STEPS = 100 /* a move pauses after so many steps for long keys and values */ };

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

/* The place to which the moving version goes next, or its present place. */
static size_t next_place(struct version_sort *s)
{
    size_t i = s->hole, c = 2 * i + 1;

    decree_assert(i < s->heap && s->moving != NULL);
    if (s->rises) {
        return i > 0 && compare(s, s->moving, s->v[(i - 1) / 2]) > 0 ? (i - 1) / 2 : i;
    }
    if (c + 1 < s->heap && compare(s, s->v[c + 1], s->v[c]) > 0) {
        c++;
    }
    return c < s->heap && compare(s, s->v[c], s->moving) > 0 ? c : i;
}

static void move(struct version_sort *s)
{
    decree_assert(s->moving != NULL);
    while (s->compared < MOVE_STEPS) {
        size_t next = next_place(s);

        if (next == s->hole) {
            s->v[next] = TAKE_PTR(s->moving);
            return;
        }
        s->v[s->hole] = s->v[next];
        s->hole = next;
    }
}

/* Puts v into the heap: up from the last place, or down from the root. */
static void begin_move(struct version_sort *s, const struct version *v, bool rises)
{
    decree_assert(s->moving == NULL && s->heap > 0);
    s->moving = v;
    s->rises = rises;
    s->hole = rises ? s->heap - 1 : 0;
    move(s);
}

size_t version_sort_move(struct version_sort *s)
{
    decree_assert(s->moving != NULL);
    s->compared = 0;
    move(s);
    return s->compared;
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
            begin_move(s, v, true);
        }
    } else if (s->reverse) {
        s->v[s->seen % s->max] = v;
    } else if (compare(s, v, s->v[0]) < 0) {
        begin_move(s, v, false);
    }
    s->seen++;
    return s->compared;
}

bool version_sort_step(struct version_sort *s, size_t *steps)
{
    decree_assert(s->heap <= s->n);
    while (*steps > 0 && (s->moving != NULL || s->heap > 1)) {
        s->compared = 0;
        if (s->moving != NULL) {
            move(s);
        } else {
            const struct version *v = s->v[--s->heap];

            s->v[s->heap] = s->v[0];
            begin_move(s, v, false);
        }
        *steps -= MIN(*steps, 1 + s->compared);
    }
    return s->moving != NULL || s->heap > 1;
}

const struct version *version_sort_at(const struct version_sort *s, size_t i)
{
    decree_assert(i < s->n && s->heap <= 1);
    return s->reverse ? s->v[(s->seen - 1 - i) % s->max] : s->v[i];
}
