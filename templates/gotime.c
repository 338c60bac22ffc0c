/* A layout is read from left to right. The table
 * `items` says which field stands for each part of the reference time; all other text is copied. */
#include "gotime.h"

#include <stdio.h>

#include "gotext.h"

enum { DAY_S = 86400, FRACTION_DIGITS = 9, ABBREVIATION = 3 };

const char *gotime_month_name(int64_t month)
{
    static const char *const names[] = {"January", "February", "March", "April", "May", "June",
        "July", "August", "September", "October", "November", "December"};

    decree_assert(month >= 1 && month <= 12);
    return names[month - 1];
}

const char *gotime_weekday_name(int64_t weekday)
{
    static const char *const names[] = {
        "Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"};

    decree_assert(weekday >= 0 && weekday <= 6);
    return names[weekday];
}

/* Counts in eras of 400 years that begin on March 1, so that the leap day is the last day of a year
 * and each era has the same length. */
int gotime_part(const struct gotime *t, enum gotime_part part)
{
    enum { DAYS_TO_1970 = 719468, ERA_DAYS = 146097, MARCH_1 = 59, JANUARY_1 = 306 };
    int64_t local = t->unix_s + t->offset_s + (int64_t)DAYS_TO_1970 * DAY_S;
    int64_t days = local / DAY_S, second = local % DAY_S;
    int64_t era = days / ERA_DAYS, day_of_era = days % ERA_DAYS;
    int64_t year_of_era =
        (day_of_era - day_of_era / 1460 + day_of_era / 36524 - day_of_era / 146096) / 365;
    int64_t day_of_year =
        day_of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100); /* from March 1 */
    int64_t month = (5 * day_of_year + 2) / 153;                                /* 0 = March */
    int64_t year = era * 400 + year_of_era + (month >= 10);
    bool is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    const int64_t parts[GOTIME_PART_END] = {
        [GOTIME_YEAR] = year,
        [GOTIME_YEAR_2] = year % 100,
        [GOTIME_MONTH] = month < 10 ? month + 3 : month - 9,
        [GOTIME_DAY] = day_of_year - (153 * month + 2) / 5 + 1,
        [GOTIME_YEARDAY] = day_of_year + 1 + (month < 10 ? MARCH_1 + is_leap : -JANUARY_1),
        [GOTIME_WEEKDAY] = (days + 3) % 7,
        [GOTIME_HOUR] = second / 3600,
        [GOTIME_HOUR_12] = (second / 3600 + 11) % 12 + 1,
        [GOTIME_MINUTE] = second / 60 % 60,
        [GOTIME_SECOND] = second % 60,
    };

    decree_assert(local >= 0); /* nanoseconds in an int64 begin in 1677 */
    return (int)parts[part];
}

/* ---- layouts ---- */

/* Items other than numbers. */
enum {
    ITEM_TEXT = GOTIME_PART_END,
    ITEM_MONTH_NAME,
    ITEM_WEEKDAY_NAME,
    ITEM_PM,
    ITEM_ZONE_NAME,
    ITEM_OFFSET,
};

/* If two texts begin alike, the longer text comes first. */
static const struct {
    const char *text;
    unsigned item; /* an enum gotime_part, or ITEM_… */
    int width;     /* of a number; 0: a name is written in full */
    char pad;
} items[] = {
    {"January", ITEM_MONTH_NAME, 0, 0},
    {"Jan", ITEM_MONTH_NAME, ABBREVIATION, 0},
    {"Monday", ITEM_WEEKDAY_NAME, 0, 0},
    {"Mon", ITEM_WEEKDAY_NAME, ABBREVIATION, 0},
    {"MST", ITEM_ZONE_NAME, 0, 0},
    {"002", GOTIME_YEARDAY, 3, '0'},
    {"01", GOTIME_MONTH, 2, '0'},
    {"02", GOTIME_DAY, 2, '0'},
    {"03", GOTIME_HOUR_12, 2, '0'},
    {"04", GOTIME_MINUTE, 2, '0'},
    {"05", GOTIME_SECOND, 2, '0'},
    {"06", GOTIME_YEAR_2, 2, '0'},
    {"15", GOTIME_HOUR, 2, '0'},
    {"1", GOTIME_MONTH, 1, '0'},
    {"2006", GOTIME_YEAR, 4, '0'},
    {"2", GOTIME_DAY, 1, '0'},
    {"__2", GOTIME_YEARDAY, 3, ' '},
    {"_2006", ITEM_TEXT, 0, 0}, /* an underscore and a year, not a padded day and "006" */
    {"_2", GOTIME_DAY, 2, ' '},
    {"3", GOTIME_HOUR_12, 1, '0'},
    {"4", GOTIME_MINUTE, 1, '0'},
    {"5", GOTIME_SECOND, 1, '0'},
    {"PM", ITEM_PM, 0, 0},
    {"pm", ITEM_PM, 0, 0},
    {"-07:00:00", ITEM_OFFSET, 0, 0},
    {"-070000", ITEM_OFFSET, 0, 0},
    {"-07:00", ITEM_OFFSET, 0, 0},
    {"-0700", ITEM_OFFSET, 0, 0},
    {"-07", ITEM_OFFSET, 0, 0},
    {"Z07:00:00", ITEM_OFFSET, 0, 0},
    {"Z070000", ITEM_OFFSET, 0, 0},
    {"Z07:00", ITEM_OFFSET, 0, 0},
    {"Z0700", ITEM_OFFSET, 0, 0},
    {"Z07", ITEM_OFFSET, 0, 0},
};

/* The length of a fraction such as ".000" or ",999" at the beginning of s; 0: there is none. */
static size_t fraction_len(struct bytes s)
{
    size_t n = 1;

    decree_assert(s.len > 0);
    if (s.len < 2 || (s.data[0] != '.' && s.data[0] != ',') ||
        (s.data[1] != '0' && s.data[1] != '9')) {
        return 0;
    }
    while (n < s.len && s.data[n] == s.data[1]) {
        n++;
    }
    return n < s.len && rune_is_digit(s.data[n]) ? 0 : n;
}

/* "Jan" and "Mon" at the beginning of a longer word, such as "Janus", are plain text. */
static bool is_word(const char *text, struct bytes s)
{
    bool name = strcmp(text, "Jan") == 0 || strcmp(text, "Mon") == 0;

    decree_assert(!name || s.len >= ABBREVIATION);
    return !name || s.len == ABBREVIATION || s.data[ABBREVIATION] < 'a' ||
        s.data[ABBREVIATION] > 'z';
}

/* A format of zeros keeps all digits, a format of nines drops the zeros at the end. */
static void append_fraction(struct strbuf *out, int32_t nsec, struct bytes format)
{
    size_t digits = format.len - 1, shown = MIN(digits, (size_t)FRACTION_DIGITS);
    char text[FRACTION_DIGITS + 1];

    decree_assert(format.len > 1 && nsec >= 0 && nsec < 1000000000);
    (void)snprintf(text, sizeof(text), "%09u", (unsigned)nsec % 1000000000);
    if (format.data[1] == '9') {
        while (shown > 0 && text[shown - 1] == '0') {
            shown--;
        }
        digits = shown;
        if (shown == 0) {
            return;
        }
    }
    strbuf_append_char(out, (char)format.data[0]);
    strbuf_append(out, text, shown);
    for (size_t i = shown; i < digits; i++) {
        strbuf_append_char(out, '0');
    }
}

/* format: "-07:00", "Z0700" and the like. Z stands for the offset 0. */
static void append_offset(struct strbuf *out, int32_t offset_s, struct bytes format)
{
    int32_t s = offset_s < 0 ? -offset_s : offset_s;
    const int32_t parts[] = {s / 3600, s / 60 % 60, s % 60};

    if (format.data[0] == 'Z' && offset_s == 0) {
        strbuf_append_char(out, 'Z');
        return;
    }
    strbuf_append_char(out, offset_s < 0 ? '-' : '+');
    for (size_t at = 1, part = 0; at < format.len; at += 2, part++) {
        if (format.data[at] == ':') {
            strbuf_append_char(out, ':');
            at++;
        }
        decree_assert(part < ARRAY_SIZE(parts));
        strbuf_printf(out, "%02d", parts[part]);
    }
}

static void append_zone_name(struct strbuf *out, const struct gotime *t)
{
    bool whole_hours = t->offset_s % 3600 == 0;

    decree_assert(memchr(t->zone_name, 0, sizeof(t->zone_name)) != NULL);
    if (t->zone_name[0] != 0) {
        strbuf_append_str(out, t->zone_name);
    } else {
        append_offset(out, t->offset_s, bytes_str(whole_hours ? "-07" : "-0700"));
    }
}

/* Writes the first item of the layout s and returns its length in s. */
static size_t append_item(struct strbuf *out, const struct gotime *t, struct bytes s)
{
    size_t i = 0, len = fraction_len(s);
    const char *name;

    decree_assert(s.len > 0);
    if (len > 0) {
        append_fraction(out, t->nsec, bytes_make(s.data, len));
        return len;
    }
    while (i < ARRAY_SIZE(items) &&
        !(bytes_starts_with(s, bytes_str(items[i].text)) && is_word(items[i].text, s))) {
        i++;
    }
    if (i == ARRAY_SIZE(items) || items[i].item == ITEM_TEXT) {
        strbuf_append_char(out, (char)s.data[0]);
        return 1;
    }
    len = strlen(items[i].text);
    switch (items[i].item) {
    case ITEM_MONTH_NAME:
    case ITEM_WEEKDAY_NAME:
        name = items[i].item == ITEM_MONTH_NAME
            ? gotime_month_name(gotime_part(t, GOTIME_MONTH))
            : gotime_weekday_name(gotime_part(t, GOTIME_WEEKDAY));
        strbuf_append(out, name, items[i].width != 0 ? (size_t)items[i].width : strlen(name));
        break;
    case ITEM_PM:
        strbuf_append_char(
            out, (char)(s.data[0] - (gotime_part(t, GOTIME_HOUR) < 12 ? 'P' - 'A' : 0)));
        strbuf_append_char(out, (char)s.data[1]);
        break;
    case ITEM_ZONE_NAME:
        append_zone_name(out, t);
        break;
    case ITEM_OFFSET:
        append_offset(out, t->offset_s, bytes_make(s.data, len));
        break;
    default:
        strbuf_printf(out, items[i].pad == '0' ? "%0*d" : "%*d", items[i].width,
            gotime_part(t, items[i].item));
        break;
    }
    return len;
}

void gotime_format(struct strbuf *out, const struct gotime *t, struct bytes layout)
{
    decree_assert(t->nsec >= 0 && t->nsec < 1000000000);
    for (size_t at = 0; at < layout.len;) {
        at += append_item(out, t, bytes_from(layout, at));
    }
}

void gotime_string(struct strbuf *out, const struct gotime *t)
{
    decree_assert(t->zone_name[ZONE_NAME_MAX - 1] == 0);
    /* Go adds the reading of the monotonic clock. It means nothing outside of the process; zero
     * keeps the output equal for equal input. */
    gotime_format(out, t, BYTES_LITERAL("2006-01-02 15:04:05.999999999 -0700 MST"));
    strbuf_append_str(out, " m=+0.000000000");
}
