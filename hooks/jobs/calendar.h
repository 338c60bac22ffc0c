/* Calendars of systemd.time(7), such as "Mon..Fri 03:30 Europe/Berlin". Only systemd knows their
 * meaning. Times are milliseconds since 1970. */
#ifndef DECREE_HOOKS_CALENDAR_H
#define DECREE_HOOKS_CALENDAR_H

#include "bytes.h"
#include "err.h"

enum { CALENDAR_BYTES_MAX = 250 };

/* Gives the text, the caller's, with "UTC" unless it has a time zone. Translates a schedule of
 * cron. The result is safe in a unit file and between quotes, but systemd may still reject it.
 * Returns -EINVAL with a message, which does not quote the text. */
int calendar_clean(struct bytes text, char **ret, struct err *reterr);

/* A clean calendar as systemd must get it, the caller's. systemd takes CET on a host in Berlin for
 * "only in winter", so such a zone gets another name with the same times. */
char *calendar_for_systemd(const char *calendar);

/* systemd before version 245 ignores after_ms, and counts from the host's clock. */
enum { CALENDAR_FROM_NOW = 1 };

/* Finds the first due time after after_ms, or 0 if none comes. An hour has no due times when autumn
 * repeats it. Blocks while systemd-analyze runs; any thread may call it. Returns 0,
 * CALENDAR_FROM_NOW, or -EINVAL with a message. */
int calendar_next(const char *calendar, int64_t after_ms, int64_t *ret_ms, struct err *reterr);

#endif
