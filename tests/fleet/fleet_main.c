/* fleet_sim SEEDS [FIRST]: runs so many seeds. A single seed prints each event. */
#include <inttypes.h>
#include <stdio.h>

#include "fleet.h"
#include "log.h"

enum { FAILURES_MAX = 3, SEEDS_FOR_ALL_EVENTS = 1000 };

int main(int argc, char **argv)
{
    uint64_t count = argc > 1 ? strtoull(argv[1], NULL, 10) : 0;
    uint64_t first = argc > 2 ? strtoull(argv[2], NULL, 10) : 1;
    uint64_t n = 0, n_failed = 0;

    if (count == 0) {
        (void)fputs("usage: fleet_sim SEEDS [FIRST]; with 1 seed it prints each event\n", stderr);
        return 2;
    }
    log_set_level(LOG_LEVEL_ERROR);
    for (; n < count && n_failed < FAILURES_MAX; n++) {
        n_failed += !world_run(first + n, count == 1);
    }
    (void)printf("%" PRIu64 " seeds, %" PRIu64 " violations; %" PRIu64 " steps, %" PRIu64
                 " changes taken, %" PRIu64 " tries of earlier values, %" PRIu64 " holds, %" PRIu64
                 " harms (%" PRIu64 " after a vanished canary), %" PRIu64
                 " unhealthy services, %" PRIu64 " versions, %" PRIu64 " unwritten\n",
        n, n_failed, totals.steps, totals.taken, totals.pasts, totals.holds, totals.harmed,
        totals.second_victims, totals.unhealthy, totals.versions, totals.unwritten);
    return n_failed > 0 ||
        (n >= SEEDS_FOR_ALL_EVENTS &&
            (totals.pasts == 0 || totals.second_victims == 0 || totals.unhealthy == 0 ||
                totals.versions == 0 || totals.unwritten == 0));
}
