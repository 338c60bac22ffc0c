/* A histogram of durations for /metrics. Adding to it is cheap enough for each iteration of a loop.
 */
#ifndef DECREE_STORE_HISTOGRAM_H
#define DECREE_STORE_HISTOGRAM_H

#include <stddef.h>
#include <stdint.h>

enum { STORE_HISTOGRAM_BUCKETS = 16 };

struct store_histogram {
    const uint64_t *bounds_us; /* static, STORE_HISTOGRAM_BUCKETS upper bounds, ascending */
    uint64_t n, sum_us;
    uint64_t last_us, min_us, max_us;
    double sum_squares; /* for the standard deviation */
    /* Durations up to the bound and above the previous bound. n also counts longer durations. */
    uint64_t bucket[STORE_HISTOGRAM_BUCKETS];
};

static inline void store_histogram_add(struct store_histogram *t, uint64_t us)
{
    size_t i = 0;

    while (i < STORE_HISTOGRAM_BUCKETS && us > t->bounds_us[i]) {
        i++;
    }
    t->last_us = us;
    t->min_us = t->n == 0 || us < t->min_us ? us : t->min_us;
    t->max_us = us > t->max_us ? us : t->max_us;
    t->sum_squares += (double)us * (double)us;
    t->n++;
    t->sum_us += us;
    if (i < STORE_HISTOGRAM_BUCKETS) {
        t->bucket[i]++;
    }
}

#endif
