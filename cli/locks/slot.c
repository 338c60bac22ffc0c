/* The slot of the latest run only grows, which rules out a second run. The exception is a slot far
 * in the future: it comes from wrong clocks, and would otherwise stop the job until then. */
#include "slot.h"

#include <stdlib.h>

#include "macros.h"

static int compare_offsets(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

    return (x > y) - (x < y);
}

int64_t slot_clock_correction(int64_t *offsets_ms, size_t n, int64_t every_ms)
{
    int64_t low, high, median;

    decree_assert(every_ms > 0);
    if (n == 0) {
        return 0;
    }
    qsort(offsets_ms, n, sizeof(*offsets_ms), compare_offsets);
    low = offsets_ms[(n - 1) / 2];
    high = offsets_ms[n / 2];
    median = low > 0 ? low : MIN(high, (int64_t)0); /* the host's clock breaks a tie */
    return llabs(median) > MIN(every_ms / 2, (int64_t)SLOT_SKEW_MS_MAX) ? median : 0;
}

struct slot slot_at(int64_t time_ms, int64_t every_ms)
{
    int64_t start_ms = time_ms + MIN(every_ms / 20, (int64_t)SLOT_EARLY_MS_MAX);

    decree_assert(every_ms > 0);
    start_ms -= start_ms % every_ms;
    return (struct slot){start_ms, start_ms + every_ms};
}

bool slot_is_due(struct slot slot, struct slot_run latest)
{
    decree_assert(slot.start_ms < slot.end_ms);
    if (latest.slot_ms < slot.start_ms || latest.slot_ms > slot.end_ms + SLOT_FUTURE_MS) {
        return true;
    }
    return latest.slot_ms < slot.end_ms && !latest.has_result;
}
