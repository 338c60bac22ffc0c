/* A state machine often has several times at which it must step, and 0 stands for no such time.
 * This file reads no clock, so pure code may use it. */
#ifndef DECREE_BASE_DUE_TIME_H
#define DECREE_BASE_DUE_TIME_H

#include <stdint.h>

#include "macros.h"

/* Returns the earlier of two deadlines, or 0 if both are 0. */
static inline uint64_t due_time_earlier_ms(uint64_t a_ms, uint64_t b_ms)
{
    if (a_ms == 0 || b_ms == 0) {
        return MAX(a_ms, b_ms);
    }
    return MIN(a_ms, b_ms);
}

#endif
