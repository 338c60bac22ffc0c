/* Encodes three bytes as four characters. The decoder accepts a single text for each sequence of
 * bytes. */
#include "base64.h"

#include <endian.h>
#include <errno.h>

static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

enum { LONG_BYTES = 16 * 1024 }; /* from here on, the table of encode_long pays off */

/* Looks up two characters at once. Returns the number of bytes encoded; a few are left. */
static size_t encode_long(uint8_t *p, struct bytes b)
{
    char pairs[4096][2];
    size_t i;

    for (i = 0; i < ARRAY_SIZE(pairs); i++) {
        pairs[i][0] = alphabet[i >> 6];
        pairs[i][1] = alphabet[i & 63];
    }
    for (i = 0; i + sizeof(uint64_t) <= b.len; i += 6, p += 8) {
        uint64_t v;

        memcpy(&v, b.data + i, sizeof(v));
        v = be64toh(v);
        memcpy(p, pairs[v >> 52], 2);
        memcpy(p + 2, pairs[v >> 40 & 4095], 2);
        memcpy(p + 4, pairs[v >> 28 & 4095], 2);
        memcpy(p + 6, pairs[v >> 16 & 4095], 2);
    }
    return i;
}

void base64_encode(struct strbuf *out, struct bytes b)
{
    uint8_t *p = strbuf_reserve(out, (b.len + 2) / 3 * 4);
    size_t i = 0;

    out->len += (b.len + 2) / 3 * 4;
    if (b.len >= LONG_BYTES) {
        i = encode_long(p, b);
        p += i / 3 * 4;
    }
    for (; i + 3 <= b.len; i += 3, p += 4) {
        uint32_t v = (uint32_t)b.data[i] << 16 | (uint32_t)b.data[i + 1] << 8 | b.data[i + 2];

        p[0] = (uint8_t)alphabet[v >> 18];
        p[1] = (uint8_t)alphabet[v >> 12 & 63];
        p[2] = (uint8_t)alphabet[v >> 6 & 63];
        p[3] = (uint8_t)alphabet[v & 63];
    }
    if (i < b.len) {
        uint32_t v = (uint32_t)b.data[i] << 16 | (i + 1 < b.len ? (uint32_t)b.data[i + 1] << 8 : 0);

        p[0] = (uint8_t)alphabet[v >> 18];
        p[1] = (uint8_t)alphabet[v >> 12 & 63];
        p[2] = i + 1 < b.len ? (uint8_t)alphabet[v >> 6 & 63] : '=';
        p[3] = '=';
    }
}

/* The six bits of each character, with 64 added. 0: it is outside the alphabet. */
/* clang-format off */
static const uint8_t values[256] = {
    ['A'] = 64, 65, 66, 67, 68, 69, 70, 71, 72, 73, 74, 75, 76,
            77, 78, 79, 80, 81, 82, 83, 84, 85, 86, 87, 88, 89,
    ['a'] = 90, 91, 92, 93, 94, 95, 96, 97, 98, 99, 100, 101, 102,
            103, 104, 105, 106, 107, 108, 109, 110, 111, 112, 113, 114, 115,
    ['0'] = 116, 117, 118, 119, 120, 121, 122, 123, 124, 125,
    ['+'] = 126, ['/'] = 127,
};
/* clang-format on */

/* Writes three bytes and an extra one. Returns 64 if all four characters are right, or else 0. */
static inline uint32_t decode_four(uint8_t *to, const uint8_t *from)
{
    uint32_t a = values[from[0]], b = values[from[1]], c = values[from[2]], d = values[from[3]];
    uint32_t v = htobe32(a << 26 | (b & 63) << 20 | (c & 63) << 14 | (d & 63) << 8);

    memcpy(to, &v, sizeof(v));
    return a & b & c & d & 64;
}

int base64_decode(struct strbuf *out, struct bytes text)
{
    uint32_t is_right = 64;
    uint8_t last[4], *p;
    size_t pad = 0;

    if (text.len == 0 || text.len % 4 != 0) {
        return text.len == 0 ? 0 : -EINVAL;
    }
    memcpy(last, text.data + text.len - 4, 4);
    for (; pad < 2 && last[3 - pad] == '='; pad++) {
        last[3 - pad] = 'A';
    }
    p = strbuf_reserve(out, text.len / 4 * 3 + 1);
    for (size_t i = 0; i < text.len - 4; i += 4, p += 3) {
        is_right &= decode_four(p, text.data + i);
    }
    if ((is_right & decode_four(p, last)) == 0) {
        return -EINVAL;
    }
    p += 3;
    /* Bits cut off by the padding must be zero, or several texts would stand for the same bytes. */
    if ((pad > 0 && p[-1] != 0) || (pad > 1 && p[-2] != 0)) {
        return -EINVAL;
    }
    out->len += text.len / 4 * 3 - pad;
    return 0;
}
