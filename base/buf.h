/* Two containers of bytes.
 *
 * `struct buf` is reference-counted, and immutable once it is shared: the payload of a log entry,
 * or an encoded watch event, is never copied between decoder, disk and network. Only the loop's
 * thread takes and drops references. Another thread may read the bytes while the loop keeps a
 * reference.
 *
 * `struct strbuf` grows while a writer appends to it. */
#ifndef DECREE_BASE_BUF_H
#define DECREE_BASE_BUF_H

#include <stdarg.h>

#include "alloc.h"
#include "bytes.h"

struct buf {
    uint32_t refs;
    uint32_t len;
    uint8_t *data; /* right behind this struct, or within another buffer: buf_part */
};

/* Returns len uninitialised bytes with a reference for the caller. len must be below 4 GiB. */
struct buf *buf_new(size_t len);
struct buf *buf_copy(struct bytes b);
/* Returns a buffer with bytes of `whole`, without a copy. It keeps all of `whole` in memory. */
struct buf *buf_part(struct buf *whole, struct bytes part);
/* For bytes that stay long. Returns a part of `whole` if that wastes at most a fifth of the memory,
 * else NULL. whole may be NULL. */
struct buf *buf_main_part(struct buf *whole, struct bytes part);
static inline struct buf *buf_ref(struct buf *b)
{
    b->refs++;
    return b;
}
/* Drops a reference. Accepts NULL, returns NULL. */
struct buf *buf_unref(struct buf *b);
static inline struct bytes buf_bytes(const struct buf *b)
{
    return bytes_make(b->data, b->len);
}
static inline void buf_unrefp(struct buf **b)
{
    buf_unref(*b);
}
#define _cleanup_buf_ _cleanup_(buf_unrefp)

struct strbuf {
    uint8_t *data; /* owned */
    size_t len;
    size_t cap;
};

static inline void strbuf_init(struct strbuf *s)
{
    *s = (struct strbuf){0};
}
void strbuf_deinit(struct strbuf *s);
#define _cleanup_strbuf_ _cleanup_(strbuf_deinit)

/* The rare part of strbuf_reserve. */
void strbuf_grow(struct strbuf *s, size_t n);
/* Makes room for n more bytes, and returns a pointer to it. The caller adds the written bytes to
 * len. */
static inline uint8_t *strbuf_reserve(struct strbuf *s, size_t n)
{
    if (__builtin_expect(s->cap - s->len < n, 0)) {
        strbuf_grow(s, n);
    }
    return s->data + s->len;
}
static inline void strbuf_append(struct strbuf *s, const void *p, size_t n)
{
    if (n != 0) {
        memcpy(strbuf_reserve(s, n), p, n);
        s->len += n;
    }
}
static inline void strbuf_append_bytes(struct strbuf *s, struct bytes b)
{
    strbuf_append(s, b.data, b.len);
}
static inline void strbuf_append_str(struct strbuf *s, const char *str)
{
    strbuf_append(s, str, strlen(str));
}
static inline void strbuf_append_char(struct strbuf *s, char c)
{
    strbuf_append(s, &c, 1);
}
_printf_(2, 3) void strbuf_printf(struct strbuf *s, const char *fmt, ...);
_printf_(2, 0) void strbuf_vprintf(struct strbuf *s, const char *fmt, va_list ap);
/* Returns the contents with a NUL behind them, which len does not count. Valid until the next
 * change. */
const char *strbuf_cstr(struct strbuf *s);
/* Returns the contents as a string, which the caller frees, and leaves s empty. */
char *strbuf_take_cstr(struct strbuf *s);
/* Builds a `struct buf` in place. The first call returns a strbuf with the buf's header and with
 * room for `expected` bytes. The second call returns the bytes appended since, and leaves s empty.
 */
struct strbuf strbuf_begin_buf(size_t expected);
struct buf *strbuf_take_buf(struct strbuf *s);
static inline struct bytes strbuf_bytes(const struct strbuf *s)
{
    return bytes_make(s->data, s->len);
}
static inline void strbuf_clear(struct strbuf *s)
{
    s->len = 0;
}
/* Overwrites the bytes, which were a secret. */
static inline void strbuf_wipe(struct strbuf *s)
{
    if (s->len != 0) {
        explicit_bzero(s->data, s->len);
    }
}

#endif
