/* Calendar time as Go's package time shows it: a date of the Gregorian calendar, and a fixed offset
 * with a name. A layout shows the wanted form with the reference time "Mon Jan 2 15:04:05 MST
 * 2006". */
#ifndef DECREE_TEMPLATES_GOTIME_H
#define DECREE_TEMPLATES_GOTIME_H

#include "buf.h"

enum { ZONE_NAME_MAX = 16 };

struct gotime {
    int64_t unix_s;
    int32_t nsec;                  /* 0 … 999,999,999 */
    int32_t offset_s;              /* east of UTC */
    char zone_name[ZONE_NAME_MAX]; /* "CET"; empty when the zone has no name */
};

enum gotime_part {
    GOTIME_YEAR,
    GOTIME_YEAR_2, /* its last two digits */
    GOTIME_MONTH,  /* 1 … 12 */
    GOTIME_DAY,
    GOTIME_YEARDAY, /* 1 … 366 */
    GOTIME_WEEKDAY, /* 0 = Sunday */
    GOTIME_HOUR,
    GOTIME_HOUR_12,
    GOTIME_MINUTE,
    GOTIME_SECOND,
    GOTIME_PART_END,
};

int gotime_part(const struct gotime *t, enum gotime_part part);
void gotime_format(struct strbuf *out, const struct gotime *t, struct bytes layout);
/* Appends the long form, which Go prints for a time without a layout. */
void gotime_string(struct strbuf *out, const struct gotime *t);
/* 1 = "January" */
const char *gotime_month_name(int64_t month);
/* 0 = "Sunday" */
const char *gotime_weekday_name(int64_t weekday);

#endif
