/* Debian's cron uses the zone of the host, whatever TZ a crontab sets. When the clock jumps
 * forward, it makes up for the skipped lines, unless their minute or hour begins with a star: see
 * cron(8). */
#include "cron_clock.h"

#include <limits.h>
#include <unistd.h>

#include "cron.h"
#include "file.h"
#include "fleet_json.h"

#define ZONES "/usr/share/zoneinfo"
#define LOCAL_ZONE "/etc/localtime"

enum { HOUR_S = 60 * 60, YEAR_HOURS = 366 * 24, ZONE_BYTES_MAX = 1 << 20 };

/* ---- the zone ---- */

/* /etc/timezone may be stale, so it counts only if it names the rules in use. */
static const char *name_of_copy(struct arena *a)
{
    _cleanup_free_ char *name = file_load("/etc", "timezone"), *path = NULL;
    _cleanup_strbuf_ struct strbuf named = {0}, used = {0};

    if (name == NULL) {
        return NULL;
    }
    name[strcspn(name, " \r\n")] = '\0';
    path = xasprintf(ZONES "/%s", name);
    (void)file_read(path, ZONE_BYTES_MAX, &named, NULL);
    (void)file_read(LOCAL_ZONE, ZONE_BYTES_MAX, &used, NULL);
    return bytes_eq(strbuf_bytes(&named), strbuf_bytes(&used)) ? text_keep(a, name) : NULL;
}

static const char *name_of_local_zone(struct arena *a)
{
    char target[PATH_MAX] = "";
    const char *directory;

    if (access(LOCAL_ZONE, F_OK) < 0) {
        return "UTC";
    }
    if (readlink(LOCAL_ZONE, target, sizeof(target) - 1) < 0) {
        return name_of_copy(a);
    }
    directory = strstr(target, "/zoneinfo/");
    return directory != NULL ? text_keep(a, directory + strlen("/zoneinfo/")) : name_of_copy(a);
}

const char *cron_clock_zone(struct arena *a, const char *configured)
{
    const char *name = configured != NULL ? text_keep(a, configured) : name_of_local_zone(a);

    if (name == NULL) {
        return NULL;
    }
    if (strcmp(name, "UTC") == 0 || strcmp(name, "Etc/UTC") == 0) {
        return "UTC";
    }
    return file_exists(ZONES, name) ? name : NULL;
}

/* ---- daylight saving ---- */

static long offset_at(time_t time)
{
    struct tm local = {0};

    (void)localtime_r(&time, &local);
    return local.tm_gmtoff;
}

struct skipped_hours cron_clock_find_skipped(const char *zone, time_t now)
{
    struct skipped_hours skipped = {0};
    long before_s;

    (void)setenv("TZ", zone, 1);
    tzset();
    before_s = offset_at(now);
    for (time_t hour = 1; hour < (time_t)CRON_CLOCK_YEARS * YEAR_HOURS; hour++) {
        const time_t time = now + hour * HOUR_S, by_old_clock = time + before_s;
        const long offset_s = offset_at(time);

        if (offset_s > before_s && skipped.n < ARRAY_SIZE(skipped.all)) {
            (void)gmtime_r(&by_old_clock, &skipped.all[skipped.n++]);
        }
        before_s = offset_s;
    }
    return skipped;
}

/* A schedule has an hour if its calendar stays the same when the hour is added to its fields. */
static bool has_hour(struct bytes schedule, const struct tm *hour)
{
    const int values[] = {hour->tm_hour, hour->tm_mday, hour->tm_mon + 1, hour->tm_wday};
    _cleanup_strbuf_ struct strbuf wider = {0}, calendar = {0}, wider_calendar = {0};

    if (cron_translate(schedule, &calendar, NULL) < 0) {
        return false;
    }
    strbuf_append_bytes(&wider, bytes_cut(&schedule, ' '));
    for (size_t i = 0; i < ARRAY_SIZE(values); i++) {
        strbuf_append_char(&wider, ' ');
        strbuf_append_bytes(&wider, bytes_cut(&schedule, ' '));
        strbuf_printf(&wider, ",%d", values[i]);
    }
    (void)cron_translate(strbuf_bytes(&wider), &wider_calendar, NULL);
    return bytes_eq(strbuf_bytes(&calendar), strbuf_bytes(&wider_calendar));
}

bool cron_clock_makes_up(const struct skipped_hours *skipped, const char *schedule)
{
    /* All other words with @ are due at some midnight. */
    const char *fields = schedule[0] == '@' ? "0 0 * * *" : schedule;

    if (strcmp(schedule, "@hourly") == 0 || fields[0] == '*' || strchr(fields, ' ')[1] == '*') {
        return false;
    }
    for (size_t i = 0; i < skipped->n; i++) {
        if (has_hour(bytes_str(fields), &skipped->all[i])) {
            return true;
        }
    }
    return false;
}
