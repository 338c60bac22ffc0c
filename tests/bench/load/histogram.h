/* A histogram of latencies with logarithmic buckets. Each power of two has 64 buckets, so a
 * percentile is wrong by 1.6 % at most. Takes 30 KiB. */
#ifndef DECREE_BENCH_HISTOGRAM_H
#define DECREE_BENCH_HISTOGRAM_H

#include <stdint.h>

enum {
    HISTOGRAM_SUB_BITS = 6,
    HISTOGRAM_BUCKETS = (64 - HISTOGRAM_SUB_BITS + 1) << HISTOGRAM_SUB_BITS
};

struct histogram {
    uint64_t count, sum, max;
    uint64_t buckets[HISTOGRAM_BUCKETS];
};

void histogram_add(struct histogram *h, uint64_t value);
/* The middle value of a bucket. */
uint64_t histogram_value(unsigned bucket);
/* The percentile: `share` (0 to 1) of all records are not larger. 0 when empty. */
uint64_t histogram_percentile(const struct histogram *h, double share);
double histogram_mean(const struct histogram *h);

#endif
