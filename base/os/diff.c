/* Myers, "An O(ND) Difference Algorithm and Its Variations", section 3, on the lines that occur in
 * both texts. After EDITS_MAX edits the search keeps its furthest path and begins anew. So time and
 * memory grow with the text, and only a very large difference may be longer than necessary. */
#include "diff.h"

#include "numbering.h"

enum { CONTEXT = 3, EDITS_MAX = 1024 /* 4 MB of paths */ };

struct line {
    struct bytes text; /* with its LF */
    size_t number;     /* equal for equal texts */
    bool is_kept;
};

struct side {
    struct line *lines;   /* owned */
    struct line **shared; /* owned: the lines that the other side has too */
    size_t n, n_shared;
};

/* Positions in the old and in the new text. */
struct point {
    size_t x, y;
};

static void side_deinit(struct side *s)
{
    free(s->lines);
    free(s->shared);
}

static void split(struct side *s, struct bytes rest, struct numbering *numbers)
{
    while (rest.len > 0) {
        struct bytes text = rest;

        (void)bytes_cut(&rest, '\n');
        text.len -= rest.len;
        LIST_ADD(s->lines, s->n) =
            (struct line){.text = text, .number = numbering_get(numbers, text)};
    }
}

static void find_shared(struct side *s, const struct side *other, size_t n_numbers)
{
    _cleanup_free_ bool *occurs = xcalloc(n_numbers, sizeof(bool));

    for (size_t i = 0; i < other->n; i++) {
        occurs[other->lines[i].number] = true;
    }
    for (size_t i = 0; i < s->n; i++) {
        if (occurs[s->lines[i].number]) {
            LIST_ADD(s->shared, s->n_shared) = &s->lines[i];
        }
    }
}

/* ---- the search ---- */

/* A path has deleted edits.x lines and added edits.y lines. kept[slot(edits)] is the highest number
 * of lines that such a path keeps. */
static size_t slot(struct point edits)
{
    return (edits.x + edits.y) * (edits.x + edits.y + 1) / 2 + edits.x;
}

/* The best path with an edit less. */
static struct point parent(const size_t *kept, struct point e)
{
    struct point deleting = {e.x - 1, e.y}, adding = {e.x, e.y - 1};

    return e.y == 0 || (e.x > 0 && kept[slot(deleting)] > kept[slot(adding)]) ? deleting : adding;
}

static size_t inherited(const size_t *kept, struct point e)
{
    return slot(e) > 0 ? kept[slot(parent(kept, e))] : 0;
}

/* Marks the kept lines of the furthest path from `from`, and returns its end. */
static struct point search(struct side *a, struct side *b, struct point from)
{
    _cleanup_free_ size_t *kept = NULL;
    struct point best = {0}, end = from;
    size_t n = 0;

    for (size_t d = 0; d <= EDITS_MAX && (end.x < a->n_shared || end.y < b->n_shared); d++) {
        for (struct point e = {0, d}; e.x <= d; e.x++, e.y--) {
            size_t k = inherited(kept, e), x = from.x + e.x + k, y = from.y + e.y + k;

            for (;
                 x < a->n_shared && y < b->n_shared && a->shared[x]->number == b->shared[y]->number;
                 x++, y++) {
                k++;
            }
            LIST_ADD(kept, n) = k;
            if (x <= a->n_shared && y <= b->n_shared && x + y > end.x + end.y) {
                best = e;
                end = (struct point){x, y};
            }
        }
    }
    for (;; best = parent(kept, best)) {
        for (size_t k = inherited(kept, best); k < kept[slot(best)]; k++) {
            a->shared[from.x + best.x + k]->is_kept = true;
            b->shared[from.y + best.y + k]->is_kept = true;
        }
        if (slot(best) == 0) {
            return end;
        }
    }
}

/* ---- hunks ---- */

static size_t skip_changed(const struct side *s, size_t i)
{
    while (i < s->n && !s->lines[i].is_kept) {
        i++;
    }
    return i;
}

/* Moves p to the next change or to the end. Returns the number of lines on the way. */
static size_t skip_kept(const struct side *a, const struct side *b, struct point *p)
{
    size_t start = p->x;

    while (p->x < a->n && p->y < b->n && a->lines[p->x].is_kept && b->lines[p->y].is_kept) {
        *p = (struct point){p->x + 1, p->y + 1};
    }
    return p->x - start;
}

static void print_range(struct strbuf *out, const char *sign, size_t from, size_t to)
{
    strbuf_printf(out, "%s%zu", sign, from + (to > from));
    if (to - from != 1) {
        strbuf_printf(out, ",%zu", to - from);
    }
}

static void print_hunk(struct strbuf *out, const struct side *a, const struct side *b,
    struct point p, struct point end)
{
    print_range(out, "@@ -", p.x, end.x);
    print_range(out, " +", p.y, end.y);
    strbuf_append_str(out, " @@\n");
    while (p.x < end.x || p.y < end.y) {
        bool is_deleted = p.x < end.x && !a->lines[p.x].is_kept;
        const struct line *l = is_deleted ? &a->lines[p.x++] : &b->lines[p.y++];

        p.x += l->is_kept;
        strbuf_append_str(out, is_deleted ? "-" : l->is_kept ? " " : "+");
        strbuf_append_bytes(out, l->text);
        if (l->text.data[l->text.len - 1] != '\n') {
            strbuf_append_str(out, "\n\\ No newline at end of file\n");
        }
    }
}

static void print_hunks(struct strbuf *out, const struct side *a, const struct side *b)
{
    struct point p = {0};

    for (size_t gap = skip_kept(a, b, &p); p.x < a->n || p.y < b->n;) {
        size_t context = MIN(gap, (size_t)CONTEXT);
        struct point start = {p.x - context, p.y - context}, end;

        do {
            end = p = (struct point){skip_changed(a, p.x), skip_changed(b, p.y)};
            gap = skip_kept(a, b, &p);
        } while (gap <= 2 * CONTEXT && (p.x < a->n || p.y < b->n));
        context = MIN(gap, (size_t)CONTEXT);
        print_hunk(out, a, b, start, (struct point){end.x + context, end.y + context});
    }
}

static void compare(struct side *a, struct side *b, struct bytes before, struct bytes after)
{
    _cleanup_numbering_ struct numbering numbers = {0};

    split(a, before, &numbers);
    split(b, after, &numbers);
    find_shared(a, b, numbers.n);
    find_shared(b, a, numbers.n);
    for (struct point p = {0}; p.x < a->n_shared && p.y < b->n_shared;) {
        p = search(a, b, p);
    }
}

void diff_unified(struct diff_side before, struct diff_side after, struct strbuf *out)
{
    _cleanup_(side_deinit) struct side a = {0}, b = {0};

    if (bytes_eq(before.text, after.text)) {
        return;
    }
    compare(&a, &b, before.text, after.text);
    strbuf_printf(out, "--- %s\n+++ %s\n", before.label, after.label);
    print_hunks(out, &a, &b);
}

/* ---- changes ---- */

/* An added block may begin at several places, if its first line equals the line after it. It takes
 * the last place, as in git, so that the changes of two texts agree. */
static void slide_down(struct side *s)
{
    for (size_t from = 0; from < s->n;) {
        size_t to = skip_changed(s, from);

        while (to > from && to < s->n && s->lines[from].number == s->lines[to].number) {
            s->lines[from++].is_kept = true;
            s->lines[to].is_kept = false;
            to = skip_changed(s, to);
        }
        from = to + 1;
    }
}

static struct bytes lines_between(const struct side *s, struct bytes text, size_t from, size_t to)
{
    const uint8_t *end = text.data + text.len;
    const uint8_t *first = from < s->n ? s->lines[from].text.data : end;

    return bytes_make(first, (size_t)((to < s->n ? s->lines[to].text.data : end) - first));
}

struct diff_change *diff_changes(struct bytes before, struct bytes after, size_t *ret_n)
{
    _cleanup_(side_deinit) struct side a = {0}, b = {0};
    struct diff_change *all = NULL;
    struct point p = {0};

    decree_assert(before.data != NULL && after.data != NULL);
    compare(&a, &b, before, after);
    slide_down(&a);
    slide_down(&b);
    *ret_n = 0;
    for ((void)skip_kept(&a, &b, &p); p.x < a.n || p.y < b.n; (void)skip_kept(&a, &b, &p)) {
        const struct point end = {skip_changed(&a, p.x), skip_changed(&b, p.y)};

        LIST_ADD(all, *ret_n) = (struct diff_change){
            lines_between(&a, before, p.x, end.x), lines_between(&b, after, p.y, end.y)};
        p = end;
    }
    return all;
}
