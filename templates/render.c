/* Errors, limits and results of a render. The place of an error is computed from the source only
 * when there is an error; until then the render keeps a pointer to its current node. */
#include "render.h"

#include <errno.h>
#include <stdarg.h>

#include "gotext.h"

/* Appends "in {{…}}: " with the action around pos, up to the end of its line. */
static void append_action(struct strbuf *out, const struct template *t, size_t pos)
{
    const struct bytes source = t->source, left_delim = bytes_str(t->syntax.left_delimiter);
    enum { SHOWN_BYTES_MAX = 200 };
    size_t start = pos, end;
    struct bytes text;

    decree_assert(pos <= source.len);
    while (start > 0 && !bytes_starts_with(bytes_from(source, start), left_delim)) {
        start--;
    }
    end = MIN(bytes_find(source, bytes_str(t->syntax.right_delimiter), pos),
        bytes_find(source, BYTES_LITERAL("\n"), pos));
    text = bytes_make(source.data + start, MIN(end - start, (size_t)SHOWN_BYTES_MAX));
    strbuf_append_str(out, "in ");
    strbuf_append_bytes(out, text);
    strbuf_printf(out, "%s: ", start + text.len == end ? t->syntax.right_delimiter : "…");
}

bool render_fail(struct render *r, const char *fmt, ...)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    struct bytes before = bytes_make(r->t->source.data, r->at->pos);
    const uint8_t *newline = before.len > 0 ? memrchr(before.data, '\n', before.len) : NULL;
    size_t line = 1 + bytes_count_byte(before, '\n');
    size_t col =
        1 + (newline != NULL ? before.len - (size_t)(newline + 1 - before.data) : before.len);
    va_list ap;

    decree_assert(r->at->pos <= r->t->source.len);
    if (r->has_failed) {
        return false;
    }
    r->has_failed = true;
    strbuf_printf(&text, "%s:%zu:%zu: ", r->t->name, line, col);
    if (r->at->kind != NODE_TEXT) {
        append_action(&text, r->t, r->at->pos);
    }
    va_start(ap, fmt);
    strbuf_vprintf(&text, fmt, ap);
    va_end(ap);
    (void)err_set(r->err, -EINVAL, "%s", strbuf_cstr(&text));
    return false;
}

bool call_fail(struct render *r, const char *fmt, ...)
{
    va_list ap;

    strbuf_clear(&r->call_error);
    va_start(ap, fmt);
    strbuf_vprintf(&r->call_error, fmt, ap);
    va_end(ap);
    decree_assert(r->call_error.len > 0);
    return false;
}

bool call_fail_memory(struct render *r)
{
    decree_assert(r->limits.memory_bytes_max > 0);
    return call_fail(
        r, "the values need more than %zu bytes of memory", r->limits.memory_bytes_max);
}

bool render_steps_left(struct render *r, uint64_t n)
{
    decree_assert(r->steps <= r->limits.steps_max);
    if (n > r->limits.steps_max - r->steps) {
        r->steps = r->limits.steps_max;
        return call_fail(r, "the template does more than %llu steps; is there an endless loop?",
            (unsigned long long)r->limits.steps_max);
    }
    r->steps += n;
    return true;
}

bool return_copy(struct render *r, struct bytes s, struct value *ret)
{
    struct bytes copy = arena_copy(&r->arena, s);

    if (copy.data == NULL) {
        return call_fail_memory(r);
    }
    decree_assert(copy.len == s.len);
    *ret = value_string(copy);
    return true;
}

bool return_scratch(struct render *r, bool complete, struct value *ret)
{
    decree_assert(r->depth > 0); /* inside a function */
    return complete ? return_copy(r, strbuf_bytes(&r->scratch), ret) : call_fail_memory(r);
}

bool return_list(struct render *r, enum value_type type, size_t n, struct value *ret)
{
    struct value_list *list = arena_alloc(&r->arena, sizeof(*list));
    struct value *items = arena_calloc(&r->arena, n, sizeof(*items));

    decree_assert(r->arena.limit != 0); /* a template chooses n */
    if (list == NULL || items == NULL) {
        return call_fail_memory(r);
    }
    *list = (struct value_list){.items = items, .len = n};
    *ret = (struct value){.type = type, .u.list = list};
    decree_assert(value_kind(ret) == KIND_LIST);
    return true;
}
