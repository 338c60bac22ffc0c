/* Numbers as text, for each response. printf costs several times as much. */
#ifndef DECREE_STORE_HTTP_DIGITS_H
#define DECREE_STORE_HTTP_DIGITS_H

#include "bytes.h"

struct digits {
    char text[sizeof("18446744073709551615") - 1];
};

/* base: 10 or 16. The result lies in `room`. */
static inline struct bytes digits_of(struct digits *room, uint64_t number, unsigned base)
{
    static const char symbols[] = "0123456789abcdef";
    char *end = room->text + sizeof(room->text), *text = end;

    /* Two loops, since only a constant divisor is cheap. */
    for (; base == 16 && number >= 16; number /= 16) {
        *--text = symbols[number % 16];
    }
    for (; base == 10 && number >= 10; number /= 10) {
        *--text = (char)('0' + number % 10);
    }
    *--text = symbols[number];
    return bytes_make(text, (size_t)(end - text));
}

#endif
