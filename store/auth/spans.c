#include "spans.h"

#include "auth.h"

struct span span_of(const struct key_range *r)
{
    struct span s = {.start = r->start, .end = r->end, .is_open = r->kind == KEY_FROM};

    if (r->kind == KEY_SINGLE || key_range_is_empty(r)) {
        s = (struct span){.start = r->start, .end = r->start, .has_end = true};
    }
    decree_assert(s.is_open || s.has_end || bytes_cmp(s.start, s.end) < 0);
    return s;
}

bool span_goes_on_to(const struct span *s, struct bytes key)
{
    decree_assert(s->is_open || s->end.len > 0);
    return s->is_open || bytes_cmp(s->end, key) >= (s->has_end ? 0 : 1);
}

static struct span span_of_permission(const struct auth_permission *p)
{
    struct key_range r = key_range_parse(p->key, p->range_end);

    decree_assert(!key_range_is_empty(&r));
    decree_assert(p->key.data[p->key.len] == 0); /* see auth_bytes_copy */
    return (struct span){.start = p->key,
        .end = r.kind == KEY_SINGLE ? bytes_make(p->key.data, p->key.len + 1) : r.end,
        .is_open = r.kind == KEY_FROM};
}

/* Whether the span ends before the key. */
static bool ends_before(const struct span_ref *ref, struct bytes key)
{
    struct span s = span_of_permission(ref->last);

    decree_assert(s.is_open || s.end.len > 0);
    return !s.is_open && bytes_cmp(s.end, key) < 0;
}

static bool ends_after(struct span a, const struct span_ref *ref)
{
    struct span b = span_of_permission(ref->last);

    decree_assert(a.is_open || a.end.len > 0);
    return !b.is_open && span_goes_on_to(&a, b.end);
}

void spans_init(struct spans *s, size_t n)
{
    decree_assert(s->list == NULL && n > 0);
    *s = (struct spans){.list = xreallocarray(NULL, n, sizeof(*s->list)), .cap = n};
}

void spans_add(struct spans *s, const struct auth_permission *p)
{
    struct span_ref *last = s->n > 0 ? &s->list[s->n - 1] : NULL;

    decree_assert(p->key.len > 0 && s->n < s->cap);
    if (last == NULL || ends_before(last, p->key)) {
        s->list[s->n++] = (struct span_ref){p, p};
    } else if (ends_after(span_of_permission(p), last)) {
        last->last = p;
    }
}

void spans_shrink(struct spans *s)
{
    decree_assert(s->n <= s->cap);
    if (s->n > 0) {
        s->cap = s->n;
        s->list = xrealloc(s->list, s->n * sizeof(*s->list));
    } else {
        spans_deinit(s);
    }
}

/* The last span that does not begin behind the key, or NULL. */
static const struct span_ref *find(const struct spans *s, struct bytes key)
{
    size_t low = 0, high = s->n;

    while (low < high) { /* finds the first span behind the key */
        size_t middle = low + (high - low) / 2;

        if (bytes_cmp(s->list[middle].first->key, key) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    decree_assert(
        low < 2 || ends_before(&s->list[low - 2], s->list[low - 1].first->key)); /* merged */
    return low > 0 ? &s->list[low - 1] : NULL;
}

bool spans_cover(const struct spans *s, const struct span *span)
{
    const struct span_ref *ref = find(s, span->start);

    decree_assert(span->is_open || span->end.len > 0);
    return ref != NULL && !ends_after(*span, ref);
}

struct span spans_around(const struct spans *s, struct bytes key)
{
    const struct span_ref *ref = find(s, key);
    struct span span;

    decree_assert(ref != NULL);
    span = span_of_permission(ref->last);
    span.start = ref->first->key;
    return span;
}

void spans_deinit(struct spans *s)
{
    decree_assert(s->n <= s->cap);
    free(s->list);
    *s = (struct spans){0};
}
