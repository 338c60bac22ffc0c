/* A form may have megabytes, so text without escapes is copied 16 bytes at once. */
#include "url_text.h"

#include <ctype.h>
#include <stdckdint.h>

/* The value of each hexadecimal digit, plus 16. */
static const uint8_t hex_digits[256] = {['0'] = 16,
    17,
    18,
    19,
    20,
    21,
    22,
    23,
    24,
    25,
    ['A'] = 26,
    27,
    28,
    29,
    30,
    31,
    ['a'] = 26,
    27,
    28,
    29,
    30,
    31};

/* Copies 16 bytes, and turns each + into `plus`. False: they contain an escape. */
static bool copy_block(uint8_t *to, const uint8_t *from, uint8_t plus)
{
    uint8_t block __attribute__((vector_size(16)));
    uint64_t halves __attribute__((vector_size(16)));

    memcpy(&block, from, sizeof(block));
    halves = (typeof(halves))(block == '%');
    block ^= (typeof(block))(block == '+') & (uint8_t)(plus ^ '+');
    memcpy(to, &block, sizeof(block));
    return (halves[0] | halves[1]) == 0;
}

bool url_unescape(struct bytes text, bool is_form, struct arena *arena, struct bytes *ret)
{
    uint8_t *out = arena_alloc(arena, text.len + 1), plus = is_form ? ' ' : '+';
    size_t n = 0;

    for (size_t i = 0; i < text.len;) {
        size_t end = MIN(i + 16, text.len);

        if (end - i == 16 && copy_block(out + n, text.data + i, plus)) {
            n += 16;
            i = end;
        }
        while (i < end) {
            const uint8_t *p = text.data + i++;

            if (*p != '%') {
                out[n++] = *p == '+' ? plus : *p;
            } else if (i + 1 < text.len && (hex_digits[p[1]] & hex_digits[p[2]]) != 0) {
                out[n++] = (uint8_t)(hex_digits[p[1]] << 4 | (hex_digits[p[2]] & 15));
                i += 2;
            } else {
                return false;
            }
        }
    }
    out[n] = '\0';
    *ret = bytes_make(out, n);
    return true;
}

bool url_number(struct bytes text, uint64_t *ret)
{
    *ret = 0;
    for (size_t i = 0; i < text.len; i++) {
        if (!isdigit(text.data[i]) || ckd_mul(ret, *ret, 10) ||
            ckd_add(ret, *ret, text.data[i] - '0')) {
            return false;
        }
    }
    return text.len != 0;
}
