/* splitmix64 (Steele, Lea, Flood 2014): pseudo-random numbers, repeatable from a seed. For
 * timeouts, ids and treaps, never for a secret. */
#ifndef DECREE_BASE_SPLITMIX_H
#define DECREE_BASE_SPLITMIX_H

#include <stdint.h>

/* Mixes the bits of x. Different x have different results. */
static inline uint64_t splitmix_mix(uint64_t x)
{
    x = (x ^ x >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    x = (x ^ x >> 27) * UINT64_C(0x94d049bb133111eb);
    return x ^ x >> 31;
}

/* Returns the next number. The first state may be any number. */
static inline uint64_t splitmix_next(uint64_t *state)
{
    return splitmix_mix(*state += UINT64_C(0x9e3779b97f4a7c15));
}

#endif
