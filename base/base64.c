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

/* Returns the six bits of c, or 64 for a character outside the alphabet. A table is four times as
 * fast as comparisons, which counts for values of a megabyte. */
static uint32_t value_of(uint8_t c)
{
    static const uint8_t values['z' - '+' + 1] = {62, 64, 64, 64, 63, 52, 53, 54, 55, 56, 57, 58,
        59, 60, 61, 64, 64, 64, 64, 64, 64, 64, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14,
        15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 64, 64, 64, 64, 64, 64, 26, 27, 28, 29, 30, 31,
        32, 33, 34, 35, 36, 37, 38, 39, 40, 41, 42, 43, 44, 45, 46, 47, 48, 49, 50, 51};
    uint8_t at = (uint8_t)(c - '+');

    return at < sizeof(values) ? values[at] : 64;
}

int base64_decode(struct strbuf *out, struct bytes text)
{
    size_t pad = 0;
    uint8_t *p;

    if (text.len % 4 != 0) {
        return -EINVAL;
    }
    while (pad < 2 && pad < text.len && text.data[text.len - 1 - pad] == '=') {
        pad++;
    }
    p = strbuf_reserve(out, text.len / 4 * 3);
    for (size_t i = 0; i < text.len; i += 4, p += 3) {
        uint32_t a = value_of(text.data[i]), b = value_of(text.data[i + 1]);
        bool last = i + 4 == text.len;
        uint32_t c = last && pad > 1 ? 0 : value_of(text.data[i + 2]);
        uint32_t d = last && pad > 0 ? 0 : value_of(text.data[i + 3]);
        uint32_t v = a << 18 | b << 12 | c << 6 | d;

        if (((a | b | c | d) & 64) != 0) {
            return -EINVAL;
        }
        p[0] = (uint8_t)(v >> 16);
        p[1] = (uint8_t)(v >> 8);
        p[2] = (uint8_t)v;
    }
    /* Bits cut off by the padding must be zero, or several texts would stand for the same bytes. */
    if ((pad > 0 && p[-1] != 0) || (pad > 1 && p[-2] != 0)) {
        return -EINVAL;
    }
    out->len += text.len / 4 * 3 - pad;
    return 0;
}
