#include "spans.h"

struct span span_of(const struct key_range *r, struct strbuf *scratch)
{
    struct span s = {.start = r->start, .end = r->end, .is_open = r->kind == KEY_FROM};

    if (r->kind == KEY_SINGLE || key_range_is_empty(r)) {
        strbuf_clear(scratch);
        strbuf_append_bytes(scratch, r->start);
        strbuf_append_char(scratch, '\0');
        s.end = strbuf_bytes(scratch);
        s.is_open = false;
    }
    decree_assert(s.is_open || bytes_cmp(s.start, s.end) < 0);
    return s;
}

/* Whether a ends before the key. */
static bool ends_before(const struct span *a, struct bytes key)
{
    decree_assert(a->is_open || a->end.len > 0);
    return !a->is_open && bytes_cmp(a->end, key) < 0;
}

static bool ends_after(const struct span *a, const struct span *b)
{
    decree_assert(a != b);
    return !b->is_open && (a->is_open || bytes_cmp(a->end, b->end) > 0);
}

void spans_add(struct spans *s, const struct span *span)
{
    decree_assert(span->is_open || bytes_cmp(span->start, span->end) < 0);
    s->list = xgrow(s->list, s->n, &s->cap, sizeof(*s->list));
    s->list[s->n++] = *span;
}

static int by_start(const void *a, const void *b)
{
    decree_assert(((const struct span *)a)->start.len > 0);
    return bytes_cmp(((const struct span *)a)->start, ((const struct span *)b)->start);
}

void spans_merge(struct spans *s)
{
    size_t n = 0;

    if (s->n > 0) {
        qsort(s->list, s->n, sizeof(*s->list), by_start);
    }
    for (size_t i = 0; i < s->n; i++) {
        struct span *last = n > 0 ? &s->list[n - 1] : NULL;

        if (last == NULL || ends_before(last, s->list[i].start)) {
            s->list[n++] = s->list[i];
        } else if (ends_after(&s->list[i], last)) {
            last->end = s->list[i].end;
            last->is_open = s->list[i].is_open;
        }
    }
    decree_assert(n <= s->n && (n == 0) == (s->n == 0));
    s->n = n;
    if (n > 0) {
        s->cap = n; /* each connected host has two lists */
        s->list = xreallocarray(s->list, n, sizeof(*s->list));
    }
}

bool spans_cover(const struct spans *s, const struct span *span)
{
    size_t low = 0, high = s->n;

    while (low < high) { /* finds the first span behind the start */
        size_t middle = low + (high - low) / 2;

        if (bytes_cmp(s->list[middle].start, span->start) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    decree_assert(low < 2 || ends_before(&s->list[low - 2], s->list[low - 1].start)); /* merged */
    return low > 0 && !ends_after(span, &s->list[low - 1]);
}

void spans_deinit(struct spans *s)
{
    decree_assert(s->n <= s->cap);
    free(s->list);
    *s = (struct spans){0};
}
