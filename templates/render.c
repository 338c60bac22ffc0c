/* Errors, limits and results of a render. The place of an error is computed from the source only
 * when there is an error; until then the render keeps a pointer to its current node. */
#include "render.h"

#include <errno.h>
#include <stdarg.h>

#include "gotext.h"

/* Appends "in {{…}}" with the action around pos, up to the end of its line. */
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
    strbuf_append_str(out, start + text.len == end ? t->syntax.right_delimiter : "…");
}

static bool fail_here(struct render *r, struct diagnostic d_consume)
{
    _cleanup_strbuf_ struct strbuf action = {0};
    struct bytes before = bytes_make(r->t->source.data, r->at->pos);
    const uint8_t *newline = before.len > 0 ? memrchr(before.data, '\n', before.len) : NULL;
    size_t line = 1 + bytes_count_byte(before, '\n');
    size_t col =
        1 + (newline != NULL ? before.len - (size_t)(newline + 1 - before.data) : before.len);

    decree_assert(r->at->pos <= r->t->source.len);
    if (r->has_failed) {
        diagnostic_deinit(&d_consume);
        return false;
    }
    r->has_failed = true;
    if (r->at->kind != NODE_TEXT) {
        append_action(&action, r->t, r->at->pos);
        diagnostic_add_context(&d_consume, strbuf_cstr(&action));
    }
    diagnostic_relocate(
        &d_consume, (struct source_place){r->t->name, (unsigned)line, (unsigned)col});
    (void)err_take(r->err, -EINVAL, d_consume);
    return false;
}

bool render_fail(struct render *r, const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    (void)fail_here(r, diagnostic_vmake(NOWHERE, fmt, ap));
    va_end(ap);
    return false;
}

bool render_fail_call(struct render *r, const char *function)
{
    if (r->has_failed) { /* within an included template */
        return false;
    }
    struct diagnostic d = diagnostic_copy(&r->call_error);

    if (function != NULL) {
        diagnostic_add_context(&d, function);
    }
    return fail_here(r, d);
}

bool call_fail(struct render *r, const char *fmt, ...)
{
    va_list ap;

    diagnostic_deinit(&r->call_error);
    va_start(ap, fmt);
    r->call_error = diagnostic_vmake(NOWHERE, fmt, ap);
    va_end(ap);
    return false;
}

bool call_fail_with(struct render *r, const struct err *e)
{
    diagnostic_deinit(&r->call_error);
    r->call_error = diagnostic_copy(e->parts);
    diagnostic_relocate(&r->call_error, NOWHERE);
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
