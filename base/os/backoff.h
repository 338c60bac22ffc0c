/* How long to wait before a failed operation is tried again. */
#ifndef DECREE_BASE_BACKOFF_H
#define DECREE_BASE_BACKOFF_H

#include <stdint.h>

struct backoff {
    uint64_t min_ms, max_ms;
};

/* Returns the wait after `failures` failures in a row (at least 1): min_ms, doubled with each
 * further failure up to max_ms, then shortened at random by up to half. Without the random part,
 * all clients of a lost server would return in the same millisecond. */
uint64_t backoff_ms(const struct backoff *b, unsigned failures);
/* The same for pure code, which brings its own random number. */
uint64_t backoff_ms_by(const struct backoff *b, unsigned failures, uint64_t chance);

#endif
