/* The clocks. The pure cores must not read them: the time comes with their events. */
#ifndef DECREE_BASE_CLOCK_H
#define DECREE_BASE_CLOCK_H

#include <stdint.h>
#include <time.h>

/* Nanoseconds since boot, including suspended time. For leases and timeouts. */
static inline uint64_t clock_boot_ns(void)
{
    struct timespec t;

    (void)clock_gettime(CLOCK_BOOTTIME, &t);
    return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}

static inline uint64_t clock_boot_ms(void)
{
    return clock_boot_ns() / 1000000u;
}

/* Milliseconds since 1970. For people, never for decisions. */
static inline uint64_t clock_wall_ms(void)
{
    struct timespec t;

    (void)clock_gettime(CLOCK_REALTIME, &t);
    return (uint64_t)t.tv_sec * 1000u + (uint64_t)t.tv_nsec / 1000000u;
}

/* Seconds since 1970, in which certificates and tokens end. */
static inline uint64_t clock_wall_s(void)
{
    return (uint64_t)time(NULL);
}

#endif
