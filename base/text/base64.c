/* OpenSSL encodes. The decoder is our own, because it must accept a single text for each sequence
 * of bytes, and EVP_DecodeBlock also takes texts such as "Y=Q=". */
#include "base64.h"

#include <endian.h>
#include <errno.h>
#include <limits.h>
#include <openssl/evp.h>

void base64_encode(struct strbuf *out, struct bytes b)
{
    uint8_t *p = strbuf_reserve(out, (b.len + 2) / 3 * 4 + 1); /* OpenSSL adds a NUL */

    decree_assert(b.len <= INT_MAX / 4 * 3);
    out->len += (size_t)EVP_EncodeBlock(p, b.data, (int)b.len);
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
