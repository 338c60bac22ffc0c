/* Asks `systemd-analyze calendar`, with TZ=UTC, and reads its line "Next elapse". */
#include "calendar.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <sys/wait.h>
#include <time.h>

#include "alloc.h"
#include "buf.h"
#include "cron.h"
#include "subprocess.h"

#define ANALYZE "systemd-analyze"
#define NEXT_LABEL "Next elapse: "
#define EXAMPLES "such as 03:30, Mon..Fri 18:00 Europe/Berlin, or *-*-01 03:30; see systemd.time(7)"

enum { NOT_FOUND = 127 /* the exit code of env */, HOUR_MS = 60 * 60 * 1000 };

/* Weekdays and words such as "daily" stand first, so any later word is a time zone. */
static bool has_zone(const char *calendar)
{
    const char *blank = strrchr(calendar, ' ');

    return blank != NULL && isalpha((unsigned char)blank[1]);
}

static bool is_calendar_char(uint8_t c)
{
    return isalnum(c) || (c != '\0' && strchr("*-:,./~_+@", c) != NULL);
}

static int clean_words(struct bytes text, char **ret, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf clean = {0};

    for (size_t i = 0; i < text.len; i++) {
        if (isspace(text.data[i])) {
            continue;
        }
        if (!is_calendar_char(text.data[i])) {
            return err_set(reterr, -EINVAL, "byte %zu fits no calendar " EXAMPLES, i + 1);
        }
        if (clean.len > 0 && isspace(text.data[i - 1])) {
            strbuf_append_char(&clean, ' ');
        }
        strbuf_append_char(&clean, (char)text.data[i]);
    }
    if (clean.len == 0) {
        return err_set(reterr, -EINVAL, "it is empty; write a calendar " EXAMPLES);
    }
    if (!has_zone(strbuf_cstr(&clean))) {
        strbuf_append_str(&clean, " UTC");
    }
    if (clean.len > CALENDAR_BYTES_MAX) {
        return err_set(reterr, -EINVAL, "a calendar may have at most %d bytes", CALENDAR_BYTES_MAX);
    }
    *ret = strbuf_take_cstr(&clean);
    return 0;
}

int calendar_clean(struct bytes text, char **ret, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf translated = {0};

    if (!cron_is_schedule(text)) {
        return clean_words(text, ret, reterr);
    }
    if (cron_translate(text, &translated, reterr) < 0) {
        return -EINVAL;
    }
    return clean_words(strbuf_bytes(&translated), ret, reterr);
}

char *calendar_for_systemd(const char *calendar)
{
    /* All zones of tzdata with a name that is also an abbreviation in other zones. */
    static const char *const zones[][2] = {{" CET", "Europe/Brussels"}, {" MET", "Europe/Brussels"},
        {" EET", "Europe/Athens"}, {" WET", "Europe/Lisbon"}, {" GMT", "UTC"},
        {" EST", "Etc/GMT+5"}, {" MST", "Etc/GMT+7"}, {" HST", "Etc/GMT+10"}};
    const char *blank = strrchr(calendar, ' ');

    for (size_t i = 0; blank != NULL && i < ARRAY_SIZE(zones); i++) {
        if (strcmp(blank, zones[i][0]) == 0) {
            return xasprintf("%.*s %s", (int)(blank - calendar), calendar, zones[i][1]);
        }
    }
    return xstrdup(calendar);
}

static void on_line(void *ret_ms, const char *line)
{
    struct tm time = {0};

    line += strspn(line, " ");
    if (strncmp(line, NEXT_LABEL "never", strlen(NEXT_LABEL "never")) == 0) {
        *(int64_t *)ret_ms = 0;
    } else if (strptime(line, NEXT_LABEL "%a %Y-%m-%d %H:%M:%S", &time) != NULL) {
        *(int64_t *)ret_ms = (int64_t)timegm(&time) * 1000;
    }
}

static int ask(const char *option, const char *calendar, int64_t *ret_ms, struct err *reterr)
{
    _cleanup_free_ char *exact = calendar_for_systemd(calendar);
    const char *const argv[] = {
        "env", "TZ=UTC", "SYSTEMD_COLORS=0", ANALYZE, "calendar", option, "--", exact, NULL};
    int64_t next_ms = -1;
    const int status = subprocess_run(argv, on_line, &next_ms);

    if (next_ms >= 0) {
        *ret_ms = next_ms;
        return 0;
    }
    if (status < 0 || WEXITSTATUS(status) == NOT_FOUND) {
        return err_set(reterr, -EINVAL, "cannot run " ANALYZE "; a calendar needs systemd");
    }
    return err_set(reterr, -EINVAL, "systemd rejects it; write a calendar " EXAMPLES);
}

/* The answer has whole seconds, so the question skips the rest of the current second. */
static int ask_after(const char *calendar, int64_t after_ms, int64_t *ret_ms)
{
    _cleanup_free_ char *option = xasprintf("--base-time=@%" PRId64 ".999999", after_ms / 1000);

    return ask(option, calendar, ret_ms, NULL);
}

int calendar_next(const char *calendar, int64_t after_ms, int64_t *ret_ms, struct err *reterr)
{
    int64_t unrepeated_ms = 0;

    if (ask_after(calendar, after_ms, ret_ms) < 0) {
        return ask("--no-pager", calendar, ret_ms, reterr) < 0 ? -EINVAL : CALENDAR_FROM_NOW;
    }
    if (*ret_ms == 0 || *ret_ms - after_ms > HOUR_MS || strstr(calendar, " UTC") != NULL) {
        return 0;
    }
    /* systemd finds a time in the repeated hour only if it counts from within this hour. */
    (void)ask_after(calendar, *ret_ms - HOUR_MS, &unrepeated_ms);
    *ret_ms = MAX(*ret_ms, unrepeated_ms);
    return 0;
}
