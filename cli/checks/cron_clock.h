/* The time zone in which this host's cron reads schedules. */
#ifndef DECREE_CLI_CRON_CLOCK_H
#define DECREE_CLI_CRON_CLOCK_H

#include <time.h>

#include "arena.h"

enum { CRON_CLOCK_YEARS = 12 }; /* "the last Sunday" takes each of its dates within this time */

/* The local hours that daylight saving will skip. */
struct skipped_hours {
    struct tm all[2 * CRON_CLOCK_YEARS];
    size_t n;
};

/* configured: TZ of the daemon, or NULL. Returns a name such as Europe/Berlin in the arena, or
 * NULL if the zone has no name. */
const char *cron_clock_zone(struct arena *a, const char *configured);
/* Sets TZ for this process. */
struct skipped_hours cron_clock_find_skipped(const char *zone, time_t now);
/* Whether cron makes up for a run of this schedule in a skipped hour. A timer loses this run. */
bool cron_clock_makes_up(const struct skipped_hours *skipped, const char *schedule);

#endif
