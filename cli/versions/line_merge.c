/* Two changes conflict if they overlap or touch, as in git. The exception is a pair in which both
 * keep the number of lines, since each line of a file of values stands for itself. */
#include "line_merge.h"

#include "alloc.h"

struct line_edit line_edit_make(struct bytes base, struct bytes edited)
{
    struct line_edit e = {0};

    e.all = diff_changes(base, edited, &e.n);
    return e;
}

void line_edit_deinit(struct line_edit *e)
{
    free(e->all);
}

static size_t count_lines(struct bytes text)
{
    size_t n = 0;

    for (; text.len > 0; n++) {
        (void)bytes_cut(&text, '\n');
    }
    return n;
}

static const uint8_t *end_of(const struct diff_change *c)
{
    return c->before.data + c->before.len;
}

static bool is_same(const struct diff_change *a, const struct diff_change *b)
{
    return a->before.data == b->before.data && end_of(a) == end_of(b) &&
        bytes_eq(a->after, b->after);
}

static bool replaces_lines(const struct diff_change *c)
{
    return count_lines(c->before) == count_lines(c->after);
}

static bool conflicts(const struct diff_change *first, const struct diff_change *second)
{
    if (end_of(first) == second->before.data) {
        return !replaces_lines(first) || !replaces_lines(second);
    }
    return end_of(first) > second->before.data;
}

/* NULL at the end. */
static const struct diff_change *next_of(const struct line_edit *e)
{
    return e->next < e->n ? &e->all[e->next] : NULL;
}

static bool goes_first(const struct diff_change *a, const struct diff_change *b)
{
    return b == NULL || (a != NULL && a->before.data <= b->before.data);
}

bool line_merge(
    struct bytes base, const struct bytes edits[2], struct strbuf *out, size_t *ret_line)
{
    _cleanup_line_edit_ struct line_edit a = line_edit_make(base, edits[0]);
    _cleanup_line_edit_ struct line_edit b = line_edit_make(base, edits[1]);
    const uint8_t *done = base.data;

    while (next_of(&a) != NULL || next_of(&b) != NULL) {
        struct line_edit *early = goes_first(next_of(&a), next_of(&b)) ? &a : &b;
        struct line_edit *late = early == &a ? &b : &a;
        const struct diff_change *first = &early->all[early->next++], *second = next_of(late);

        if (second != NULL && is_same(first, second)) {
            late->next++;
        } else if (second != NULL && conflicts(first, second)) {
            *ret_line =
                1 + count_lines(bytes_make(base.data, (size_t)(first->before.data - base.data)));
            return false;
        }
        strbuf_append(out, done, (size_t)(first->before.data - done));
        strbuf_append_bytes(out, first->after);
        done = end_of(first);
    }
    strbuf_append(out, done, (size_t)(base.data + base.len - done));
    return true;
}
