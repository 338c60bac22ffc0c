/* Doubles a wait with each failure, and varies it with random bytes of the kernel. */
#include "backoff.h"

#include <sys/random.h>

#include "macros.h"

uint64_t backoff_ms_by(const struct backoff *b, unsigned failures, uint64_t chance)
{
    uint64_t ms = b->min_ms;

    decree_assert(failures > 0 && b->min_ms > 0 && b->min_ms <= b->max_ms);
    for (unsigned i = 1; i < failures && ms < b->max_ms; i++) {
        ms *= 2;
    }
    ms = MIN(ms, b->max_ms);
    return ms - chance % (ms / 2 + 1);
}

uint64_t backoff_ms(const struct backoff *b, unsigned failures)
{
    uint64_t chance = 0;

    if (getrandom(&chance, sizeof(chance), GRND_NONBLOCK) < 0) {
        chance = 0; /* early in the boot the kernel may have no random bytes: wait the full time */
    }
    return backoff_ms_by(b, failures, chance);
}
