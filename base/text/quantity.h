/* Sizes, ages and times for people. */
#ifndef DECREE_BASE_QUANTITY_H
#define DECREE_BASE_QUANTITY_H

#include <stdint.h>

struct quantity {
    char text[32];
};
/* "17 B", "4.2 KiB", "1.5 GiB" */
struct quantity text_size(uint64_t bytes);
/* "0.3 s", "12 s", "5 min", "3 h", "9 d" */
struct quantity text_age(int64_t ms);
/* "2026-01-31T23:59:59Z", or "-" for 0 */
struct quantity text_time(uint64_t time_ms);

#endif
