/* Formats that are described once, for writing and for reading.
 *
 * A description is a function that names the fields of an object in their order, with the functions
 * below. Reading stores into the fields, which must be zero. Writing only looks at them, and runs
 * the description twice: first to count the bytes, then to fill a buffer of this size. The bytes
 * are those of codec.h.
 *
 * Read bytes are untrusted. After an error the description goes on with empty lists, so it needs no
 * error handling of its own. */
#ifndef DECREE_STORE_REPLICA_WIRE_H
#define DECREE_STORE_REPLICA_WIRE_H

#include "arena.h"
#include "codec.h"
#include "err.h"

struct wire {
    bool reads;
    struct dec d;        /* the input; d.bad also marks an object that cannot be written */
    struct arena *arena; /* reading: for lists and texts */
    struct buf *whole;   /* reading: the buffer of the input, or NULL */
    bool only_checks;    /* reading: long lists need not be kept */
    uint8_t *out;        /* writing: has `room` bytes; further bytes are only counted */
    size_t room;
    size_t n; /* bytes counted or written */
};

typedef void wire_format(struct wire *w, void *object);

/* Returns a buffer of the exact size, which the caller owns. */
struct buf *wire_encode(wire_format *format, const void *object);
void wire_append(wire_format *format, const void *object, struct strbuf *out);
/* Zeroes the `size` bytes of *ret, and reads all of b into it. Bytes point into b. Returns 0 or
 * DECREE_EBAD_REQUEST. */
int wire_decode(wire_format *format, struct bytes b, struct arena *arena, void *ret, size_t size);

/* Refuses the input unless the condition holds. Writing checks nothing. */
static inline void wire_require(struct wire *w, bool condition)
{
    decree_assert(!w->reads || w->out == NULL);
    w->d.bad |= w->reads && !condition;
}

/* Writes n bytes as they are. */
static inline void wire_put(struct wire *w, const void *p, size_t n)
{
    size_t at = w->n;

    decree_assert(!w->reads);
    w->n = at + n;
    if (at + n <= w->room && n != 0) {
        memcpy(w->out + at, p, n);
    }
}

/* A byte below `end`, such as an enum. */
static inline void wire_below(struct wire *w, unsigned *v, unsigned end)
{
    decree_assert(end > 0 && end <= UINT8_MAX + 1);
    if (w->reads) {
        uint8_t byte = dec_u8(&w->d);

        wire_require(w, byte < end);
        *v = byte < end ? byte : 0;
    } else {
        wire_put(w, &(uint8_t){(uint8_t)*v}, 1);
    }
}

/* A byte with n booleans, from its lowest bit on. */
static inline void wire_flags(struct wire *w, unsigned n, bool *const flags[])
{
    unsigned bits = 0;

    decree_assert(n <= 8);
    for (unsigned i = 0; i < n; i++) {
        bits |= (unsigned)*flags[i] << i;
    }
    wire_below(w, &bits, 1u << n);
    for (unsigned i = 0; i < n && w->reads; i++) {
        *flags[i] = (bits >> i & 1) != 0;
    }
}

static inline void wire_u64(struct wire *w, uint64_t *v)
{
    decree_assert(!w->reads || *v == 0);
    if (w->reads) {
        *v = dec_u64(&w->d);
    } else if (w->n + 8 <= w->room) {
        put_u64(w->out + w->n, *v);
    }
    w->n += 8;
}

static inline void wire_varint(struct wire *w, uint64_t *v)
{
    uint64_t rest = *v;

    decree_assert(!w->reads || *v == 0);
    if (w->reads) {
        *v = dec_varint(&w->d);
        return;
    }
    for (; rest >= 0x80; rest >>= 7) {
        wire_put(w, &(uint8_t){(uint8_t)(rest | 0x80)}, 1);
    }
    wire_put(w, &(uint8_t){(uint8_t)rest}, 1);
}

/* Negative numbers are rare, and take ten bytes. */
static inline void wire_int(struct wire *w, int64_t *v)
{
    decree_assert(!w->reads || *v == 0);
    wire_varint(w, (uint64_t *)v);
}

static inline void wire_bytes(struct wire *w, struct bytes *b)
{
    decree_assert(b->data != NULL || b->len == 0);
    if (w->reads) {
        *b = dec_bytes(&w->d);
    } else {
        uint64_t len = b->len;

        wire_varint(w, &len);
        wire_put(w, b->data, b->len);
    }
}

void wire_bool(struct wire *w, bool *v);
/* A byte with a fixed value, such as a kind or a version. */
void wire_tag(struct wire *w, unsigned tag);
/* A string of at most max bytes, without NUL bytes. NULL is written as "". */
void wire_text(struct wire *w, const char **text, size_t max);
/* The length of a list of at most max items of a size. `list` is the address of the list's pointer.
 * Returns the items, for the caller to describe. */
void *wire_list(struct wire *w, void *list, size_t *n, size_t max, size_t size);

#endif
