/* Reference-counted buffers and growing buffers; buf.h says when to use which. */
#include "buf.h"

#include <stdio.h>

struct part {
    struct buf buf;
    struct buf *whole; /* a reference; never a part itself */
};

static uint8_t *own_data(struct buf *b)
{
    return (uint8_t *)(b + 1);
}

/* The buffer in whose allocation the bytes lie. */
static struct buf *whole_of(struct buf *b)
{
    return b->data == own_data(b) ? b : container_of(b, struct part, buf)->whole;
}

struct buf *buf_new(size_t len)
{
    struct buf *b;

    decree_assert(len < UINT32_MAX);
    b = xmalloc(sizeof(*b) + len);
    *b = (struct buf){.refs = 1, .len = (uint32_t)len, .data = own_data(b)};
    return b;
}

struct buf *buf_copy(struct bytes bytes)
{
    struct buf *b = buf_new(bytes.len);

    if (bytes.len != 0) {
        memcpy(b->data, bytes.data, bytes.len);
    }
    return b;
}

struct buf *buf_part(struct buf *whole, struct bytes part)
{
    struct part *p = xmalloc(sizeof(*p));
    size_t at = (size_t)(part.data - whole->data);

    decree_assert(at <= whole->len && part.len <= whole->len - at);
    p->buf = (struct buf){.refs = 1, .len = (uint32_t)part.len, .data = whole->data + at};
    p->whole = buf_ref(whole_of(whole));
    return &p->buf;
}

struct buf *buf_main_part(struct buf *whole, struct bytes part)
{
    return whole != NULL && part.len > whole_of(whole)->len / 5 * 4 ? buf_part(whole, part) : NULL;
}

struct buf *buf_unref(struct buf *b)
{
    if (b != NULL) {
        decree_assert(b->refs > 0);
        if (--b->refs == 0) {
            if (whole_of(b) != b) {
                buf_unref(whole_of(b));
            }
            free(b);
        }
    }
    return NULL;
}

void strbuf_deinit(struct strbuf *s)
{
    free(s->data);
    *s = (struct strbuf){0};
}

void strbuf_grow(struct strbuf *s, size_t n)
{
    size_t cap = MAX(s->cap * 2, s->len + n);

    s->cap = MAX(cap, (size_t)64);
    s->data = xrealloc(s->data, s->cap);
}

void strbuf_vprintf(struct strbuf *s, const char *fmt, va_list ap)
{
    va_list again;
    int n;

    va_copy(again, ap);
    (void)strbuf_reserve(s, 1);
    n = vsnprintf((char *)s->data + s->len, s->cap - s->len, fmt, ap); /* mostly it fits */
    decree_assert(n >= 0);
    if ((size_t)n >= s->cap - s->len) {
        (void)vsnprintf((char *)strbuf_reserve(s, (size_t)n + 1), (size_t)n + 1, fmt, again);
    }
    va_end(again);
    s->len += (size_t)n;
}

void strbuf_printf(struct strbuf *s, const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    strbuf_vprintf(s, fmt, ap);
    va_end(ap);
}

const char *strbuf_cstr(struct strbuf *s)
{
    *strbuf_reserve(s, 1) = 0;
    return (const char *)s->data;
}

char *strbuf_take_cstr(struct strbuf *s)
{
    char *str;

    (void)strbuf_cstr(s);
    str = (char *)s->data;
    *s = (struct strbuf){0};
    return str;
}

struct strbuf strbuf_begin_buf(size_t expected)
{
    size_t cap = sizeof(struct buf) + expected;

    return (struct strbuf){.data = xmalloc(cap), .len = sizeof(struct buf), .cap = cap};
}

struct buf *strbuf_take_buf(struct strbuf *s)
{
    enum { UNUSED_BYTES_MAX = 256 }; /* budgets count only the length of a buf */
    struct buf *b = s->cap - s->len > UNUSED_BYTES_MAX ? xrealloc(s->data, s->len) : s->data;

    decree_assert(s->len >= sizeof(*b) && s->len < UINT32_MAX);
    *b = (struct buf){.refs = 1, .len = (uint32_t)(s->len - sizeof(*b)), .data = own_data(b)};
    *s = (struct strbuf){0};
    return b;
}
