/* Takes eight bytes at a time, with the instruction of SSE 4.2 or with eight tables ("slicing by
 * 8"). */
#include "crc32c.h"

#include <stdbool.h>
#include <string.h>

enum { POLY_REFLECTED = (int)0x82f63b78 };

static uint32_t table[8][256];

__attribute__((constructor)) static void table_init(void)
{
    for (uint32_t i = 0; i < 256; i++) {
        uint32_t c = i;

        for (int k = 0; k < 8; k++) {
            c = (c & 1) != 0 ? (c >> 1) ^ (uint32_t)POLY_REFLECTED : c >> 1;
        }
        table[0][i] = c;
    }
    for (uint32_t i = 0; i < 256; i++) {
        for (int k = 1; k < 8; k++) {
            table[k][i] = (table[k - 1][i] >> 8) ^ table[0][table[k - 1][i] & 0xff];
        }
    }
}

static uint32_t by_table(uint32_t crc, const uint8_t *p, size_t n)
{
    for (; n >= 8; p += 8, n -= 8) {
        uint32_t lo, hi;

        memcpy(&lo, p, 4);
        memcpy(&hi, p + 4, 4);
        lo ^= crc;
        crc = table[7][lo & 0xff] ^ table[6][(lo >> 8) & 0xff] ^ table[5][(lo >> 16) & 0xff] ^
            table[4][lo >> 24] ^ table[3][hi & 0xff] ^ table[2][(hi >> 8) & 0xff] ^
            table[1][(hi >> 16) & 0xff] ^ table[0][hi >> 24];
    }
    for (; n > 0; p++, n--) {
        crc = (crc >> 8) ^ table[0][(crc ^ *p) & 0xff];
    }
    return crc;
}

#if defined(__x86_64__)
__attribute__((target("sse4.2"))) static uint32_t by_instruction(
    uint32_t crc, const uint8_t *p, size_t n)
{
    uint64_t c = crc;

#pragma GCC unroll 4
    for (; n >= 8; p += 8, n -= 8) {
        uint64_t word;

        memcpy(&word, p, 8);
        c = __builtin_ia32_crc32di(c, word);
    }
    for (; n > 0; p++, n--) {
        c = __builtin_ia32_crc32qi((uint32_t)c, *p);
    }
    return (uint32_t)c;
}
#endif

/* The product of two polynomials, modulo that of the checksum. The highest bit is x^0. */
static uint32_t multiply(uint32_t a, uint32_t b)
{
    uint32_t product = 0;

    for (; a != 0; a <<= 1) {
        product ^= a >> 31 != 0 ? b : 0;
        b = (b & 1) != 0 ? (b >> 1) ^ (uint32_t)POLY_REFLECTED : b >> 1;
    }
    return product;
}

/* Each further byte multiplies the earlier checksum by x^8. */
uint32_t crc32c_combine(uint32_t first, uint32_t second, size_t second_len)
{
    for (uint32_t factor = 1u << (31 - 8); second_len != 0; second_len >>= 1) {
        first = (second_len & 1) != 0 ? multiply(first, factor) : first;
        factor = multiply(factor, factor);
    }
    return first ^ second;
}

uint32_t crc32c(uint32_t crc, const void *p, size_t n)
{
    crc = ~crc;
#if defined(__x86_64__)
    if (__builtin_cpu_supports("sse4.2")) {
        return ~by_instruction(crc, p, n);
    }
#endif
    return ~by_table(crc, p, n);
}
