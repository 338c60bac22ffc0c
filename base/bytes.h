/* A view of borrowed bytes. Keys and values are bytes, never C strings. */
#ifndef DECREE_BASE_BYTES_H
#define DECREE_BASE_BYTES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct bytes {
    const uint8_t *data; /* NULL only if len is 0 */
    size_t len;
};

/* A string literal as the initializer of a static object, and as a value. */
#define BYTES_INIT(s)                                                                              \
    {                                                                                              \
        (const uint8_t *)(s), sizeof(s) - 1                                                        \
    }
#define BYTES_LITERAL(s) ((struct bytes)BYTES_INIT(s))

static inline struct bytes bytes_make(const void *data, size_t len)
{
    return (struct bytes){(const uint8_t *)data, len};
}

static inline struct bytes bytes_str(const char *s)
{
    return bytes_make(s, strlen(s));
}

/* Compares byte by byte; a prefix comes before longer keys. All protocols order keys like this. */
static inline int bytes_cmp(struct bytes a, struct bytes b)
{
    size_t n = a.len < b.len ? a.len : b.len;
    int c = n != 0 ? memcmp(a.data, b.data, n) : 0;

    return c != 0 ? c : (a.len > b.len) - (a.len < b.len);
}

static inline bool bytes_eq(struct bytes a, struct bytes b)
{
    return a.len == b.len && (a.len == 0 || memcmp(a.data, b.data, a.len) == 0);
}

static inline bool bytes_starts_with(struct bytes s, struct bytes prefix)
{
    return s.len >= prefix.len && (prefix.len == 0 || memcmp(s.data, prefix.data, prefix.len) == 0);
}

static inline bool bytes_is(struct bytes b, const char *text)
{
    return bytes_eq(b, bytes_str(text));
}

/* b without its first n bytes, which must exist. */
static inline struct bytes bytes_skip(struct bytes b, size_t n)
{
    return bytes_make(b.data + n, b.len - n);
}

/* The length of the UTF-8 character at text[at], or 0 if it is invalid (RFC 3629 section 4). */
static inline size_t bytes_utf8_len(struct bytes text, size_t at)
{
    const uint8_t *p = text.data + at;
    size_t n = *p < 0x80 ? 1 : *p < 0xc2 ? 0 : *p < 0xe0 ? 2 : *p < 0xf0 ? 3 : *p < 0xf5 ? 4 : 0;
    uint8_t low = *p == 0xe0 ? 0xa0 : *p == 0xf0 ? 0x90 : 0x80;
    uint8_t high = *p == 0xed ? 0x9f : *p == 0xf4 ? 0x8f : 0xbf;

    for (size_t i = 1; i < n; i++, low = 0x80, high = 0xbf) {
        if (at + i == text.len || p[i] < low || p[i] > high) {
            return 0;
        }
    }
    return n;
}

/* Removes the text up to the first separator, and the separator. Returns the removed text. Without
 * a separator, nothing is left. */
struct bytes bytes_cut(struct bytes *text, char separator);
/* Returns the offset of the first needle at or behind `from`; s.len when there is none. */
size_t bytes_find(struct bytes s, struct bytes needle, size_t from);
/* The position of a text among n names, or -1. */
int names_find(const char *const *names, size_t n, const char *text);

/* A seeded 64-bit hash for tables of keys that clients choose. Differs from process to process. */
uint64_t bytes_hash(struct bytes b);
/* Replaces the random seed, for runs that must be repeatable. Call it before the first hash. */
void bytes_hash_seed(uint64_t a, uint64_t b);

#endif
