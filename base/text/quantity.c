/* Each quantity gets the largest unit that keeps its number readable. */
#include "quantity.h"

#include <stdio.h>
#include <time.h>

#include "macros.h"

static struct quantity quantity_of(double number, int decimals, const char *unit)
{
    struct quantity q;

    (void)snprintf(q.text, sizeof(q.text), "%.*f %s", decimals, number, unit);
    return q;
}

struct quantity text_size(uint64_t bytes)
{
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB"};
    double v = (double)bytes;
    size_t u = 0;

    for (; v >= 1024 && u + 1 < ARRAY_SIZE(units); u++) {
        v /= 1024;
    }
    return quantity_of(v, u > 0 && v < 10 ? 1 : 0, units[u]);
}

struct quantity text_age(int64_t ms)
{
    int64_t tenths = ms / 100, s = ms / 1000, minutes = s / 60, hours = s / 3600, days = hours / 24;

    return ms < 0     ? quantity_of(0, 0, "s") /* clocks of two hosts differ */
        : s < 10      ? quantity_of((double)tenths / 10, 1, "s")
        : minutes < 2 ? quantity_of((double)s, 0, "s")
        : hours < 2   ? quantity_of((double)minutes, 0, "min")
        : days < 2    ? quantity_of((double)hours, 0, "h")
                      : quantity_of((double)days, 0, "d");
}

struct quantity text_time(uint64_t time_ms)
{
    time_t seconds = (time_t)(time_ms / 1000);
    struct quantity q = {"-"};
    struct tm tm;

    if (seconds != 0 && gmtime_r(&seconds, &tm) != NULL) {
        (void)strftime(q.text, sizeof(q.text), "%Y-%m-%dT%H:%M:%SZ", &tm);
    }
    return q;
}
