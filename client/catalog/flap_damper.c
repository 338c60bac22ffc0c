/* The way from passing over a warning to critical is a single fall. A failure before the first
 * success is none: the program is starting. */
#include "flap_damper.h"

enum { FALLS_MAX = 8 }; /* the wait has reached its maximum before */

uint64_t flap_damper_wait_ms(const struct flap_damper *d)
{
    return d->n_falls < 2
        ? 0
        : MIN((uint64_t)FLAP_WAIT_MIN_MS << (d->n_falls - 2), (uint64_t)FLAP_WAIT_MAX_MS);
}

enum catalog_status flap_damper_status(const struct flap_damper *d, uint64_t now_ms)
{
    return now_ms - d->since_ms >= flap_damper_wait_ms(d) ? d->result : d->held;
}

void flap_damper_add(struct flap_damper *d, enum catalog_status result, uint64_t now_ms)
{
    bool is_worse = result > d->result;

    if (!d->has_result) {
        *d = (struct flap_damper){result, result, now_ms, .has_result = true};
    }
    if (result == d->result) {
        return;
    }
    d->held = MAX(flap_damper_status(d, now_ms), result);
    if (now_ms - d->since_ms >= FLAP_FORGET_MS) {
        d->n_falls = 0;
    }
    d->n_falls += is_worse && !d->is_falling && d->n_falls < FALLS_MAX;
    d->is_falling = is_worse;
    d->result = result;
    d->since_ms = now_ms;
}

void flap_damper_forgive(struct flap_damper *d)
{
    d->n_falls = 0;
}
