/* Little-endian integers and length-prefixed bytes: Decree's format on disk and between members.
 * All access goes through memcpy, so alignment and aliasing do not matter. */
#ifndef DECREE_BASE_CODEC_H
#define DECREE_BASE_CODEC_H

#include "buf.h"

static inline void put_u32(uint8_t *p, uint32_t v)
{
    uint8_t le[4] = {(uint8_t)v, (uint8_t)(v >> 8), (uint8_t)(v >> 16), (uint8_t)(v >> 24)};

    memcpy(p, le, 4);
}

static inline uint32_t get_u32(const uint8_t *p)
{
    return (uint32_t)p[0] | (uint32_t)p[1] << 8 | (uint32_t)p[2] << 16 | (uint32_t)p[3] << 24;
}

static inline void put_u64(uint8_t *p, uint64_t v)
{
    put_u32(p, (uint32_t)v);
    put_u32(p + 4, (uint32_t)(v >> 32));
}

static inline uint64_t get_u64(const uint8_t *p)
{
    return (uint64_t)get_u32(p) | (uint64_t)get_u32(p + 4) << 32;
}

/* Each appends a value. A varint has 1 to 10 bytes, as in protobuf (LEB128). */
void enc_u8(struct strbuf *s, uint8_t v);
void enc_u32(struct strbuf *s, uint32_t v);
void enc_u64(struct strbuf *s, uint64_t v);
void enc_varint(struct strbuf *s, uint64_t v);
/* a varint with the length, then the bytes */
void enc_bytes(struct strbuf *s, struct bytes b);

/* Reads untrusted bytes. A read behind the end sets `bad` and returns zero or nothing, so check
 * `bad` at the end only. Returned bytes point into the input. */
struct dec {
    const uint8_t *p, *end;
    bool bad;
};

static inline struct dec dec_make(struct bytes b)
{
    return (struct dec){b.data, b.len != 0 ? b.data + b.len : b.data, false};
}
uint8_t dec_u8(struct dec *d);
uint32_t dec_u32(struct dec *d);
uint64_t dec_u64(struct dec *d);
uint64_t dec_varint(struct dec *d);
struct bytes dec_bytes(struct dec *d);
/* reads n bytes without a length */
struct bytes dec_raw(struct dec *d, size_t n);
static inline size_t dec_left(const struct dec *d)
{
    return (size_t)(d->end - d->p);
}
/* Returns whether the complete input was read without an error. */
static inline bool dec_done(const struct dec *d)
{
    return !d->bad && d->p == d->end;
}

#endif
