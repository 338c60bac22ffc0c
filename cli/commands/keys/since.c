/* A day begins at midnight in the user's time zone. */
#include "since.h"

#include <errno.h>
#include <time.h>

#include "clock.h"

static bool parse_day(const char *text, time_t now_s, struct tm *ret)
{
    const char *rest;

    (void)localtime_r(&now_s, ret);
    if (strcmp(text, "today") == 0) {
        return true;
    }
    if (strcmp(text, "yesterday") == 0) {
        ret->tm_mday--;
        return true;
    }
    rest = strptime(text, "%Y-%m-%d", ret);
    return rest != NULL && rest[0] == '\0';
}

int args_since(const struct args *args, int64_t *ret_ms, struct err *reterr)
{
    const uint64_t now_ms = clock_wall_ms();
    const char *text = args->values[FLAG_SINCE];
    uint64_t age_ms;
    struct tm day;

    if (!args_has(args, FLAG_SINCE)) {
        return 0;
    }
    if (duration_parse(text, &(struct duration_rule){.max_ms = now_ms}, &age_ms, NULL) == 0) {
        *ret_ms = (int64_t)(now_ms - age_ms);
        return 0;
    }
    if (!parse_day(text, (time_t)(now_ms / 1000), &day)) {
        return err_set(reterr, -EINVAL,
            "--since %s: write today, yesterday, an age such as 2h or 3d, or a date such as "
            "2027-01-31",
            text);
    }
    day.tm_hour = day.tm_min = day.tm_sec = 0;
    day.tm_isdst = -1;
    *ret_ms = (int64_t)mktime(&day) * 1000;
    return 0;
}
