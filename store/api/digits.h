/* Numbers as text, for each response. printf costs several times as much. */
#ifndef DECREE_STORE_API_DIGITS_H
#define DECREE_STORE_API_DIGITS_H

#include <stdint.h>

struct digits {
    char text[sizeof("18446744073709551615")];
};

/* base: 10 or 16. The result lies in `room`. */
static inline const char *digits_of(struct digits *room, uint64_t number, unsigned base)
{
    char *text = &room->text[sizeof(room->text) - 1];

    *text = '\0';
    do {
        uint64_t rest = base == 10 ? number / 10 : number / 16; /* constants need no division */

        *--text = "0123456789abcdef"[number - rest * base];
        number = rest;
    } while (number != 0);
    return text;
}

#endif
