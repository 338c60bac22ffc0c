/* Each field becomes a set of numbers, and the calendar lists these numbers. It has no steps, since
 * a step of systemd can skip the first run of a day or a month.
 *
 * A form on which the programs named cron disagree is an error, such as 5/10 or 22-5. */
#include "cron.h"

#include <ctype.h>
#include <errno.h>
#include <strings.h>

#include "macros.h"

enum field_id { MINUTE, HOUR, DAY, MONTH, WEEKDAY, FIELDS };

enum {
    WORDS_MAX = FIELDS + 2, /* a time zone, and a word that is too much */
    NAME_LEN = 3,
    NUMBER_MAX = 9999,
    SUNDAY = 7, /* also 0; the week of systemd ends with it */
};

struct field {
    const char *title;
    unsigned min, max;
    const char *names; /* from min on */
};

static const struct field fields[FIELDS] = {
    {"minute", 0, 59, ""},
    {"hour", 0, 23, ""},
    {"day of the month", 1, 31, ""},
    {"month", 1, 12, "JanFebMarAprMayJunJulAugSepOctNovDec"},
    {"day of the week", 0, SUNDAY, "SunMonTueWedThuFriSatSun"},
};

struct words {
    struct bytes all[WORDS_MAX];
    size_t n;
};

static struct words split(struct bytes text)
{
    struct words w = {0};

    for (size_t start = 0, end = 0; start < text.len && w.n < WORDS_MAX; start = ++end) {
        while (end < text.len && !isspace(text.data[end])) {
            end++;
        }
        if (end > start) {
            w.all[w.n++] = bytes_make(text.data + start, end - start);
        }
    }
    return w;
}

/* systemd reads @ before seconds since 1970. Without a weekday, its third word is a time zone. */
bool cron_is_schedule(struct bytes text)
{
    const struct words w = split(text);

    if (w.all[0].len > 1 && w.all[0].data[0] == '@') {
        return isalpha(w.all[0].data[1]);
    }
    if (w.n < 3 || isalpha(w.all[0].data[0])) {
        return false;
    }
    return w.n > 3 || !isalpha(w.all[2].data[0]);
}

/* ---- reading a field ---- */

static uint64_t set_of(unsigned first, unsigned last, unsigned step)
{
    uint64_t set = 0;

    decree_assert(last < 64 && step > 0);
    for (unsigned i = first; i <= last; i += step) {
        set |= UINT64_C(1) << i;
    }
    return set;
}

static bool set_has(uint64_t set, unsigned number)
{
    return (set >> number & 1) != 0;
}

static bool take_char(struct bytes *rest, uint8_t c)
{
    if (rest->len == 0 || rest->data[0] != c) {
        return false;
    }
    *rest = bytes_skip(*rest, 1);
    return true;
}

static bool take_number(struct bytes *rest, unsigned *ret)
{
    const size_t len = rest->len;

    for (*ret = 0; rest->len > 0 && isdigit(rest->data[0]); *rest = bytes_skip(*rest, 1)) {
        *ret = MIN(*ret * 10 + (unsigned)(rest->data[0] - '0'), (unsigned)NUMBER_MAX);
    }
    return rest->len < len;
}

static bool take_value(const struct field *f, struct bytes *rest, unsigned *ret)
{
    for (size_t at = 0; f->names[at] != '\0' && rest->len >= NAME_LEN; at += NAME_LEN) {
        if (strncasecmp(f->names + at, (const char *)rest->data, NAME_LEN) == 0) {
            *rest = bytes_skip(*rest, NAME_LEN);
            *ret = f->min + (unsigned)(at / NAME_LEN);
            return true;
        }
    }
    return take_number(rest, ret) && *ret >= f->min && *ret <= f->max;
}

static int fail_syntax(const struct field *f, struct err *reterr)
{
    return err_set(reterr, -EINVAL, "the %s takes numbers from %u to %u%s, as in *, */2 or 1,3-5",
        f->title, f->min, f->max, f->names[0] != '\0' ? " or names of three letters" : "");
}

static int take_item(const struct field *f, struct bytes *rest, uint64_t *set, struct err *reterr)
{
    unsigned first = f->min, last = f->max, step = 1;
    bool is_range = true;

    if (!take_char(rest, '*')) {
        if (!take_value(f, rest, &first)) {
            return fail_syntax(f, reterr);
        }
        last = first;
        is_range = take_char(rest, '-');
        if (is_range && !take_value(f, rest, &last)) {
            return fail_syntax(f, reterr);
        }
    }
    if (last < first) {
        return err_set(reterr, -EINVAL, "the %s has a range that runs backwards; write %u-%u,%u-%u",
            f->title, first, f->max, f->min, last);
    }
    if (take_char(rest, '/')) {
        if (!take_number(rest, &step) || step == 0) {
            return err_set(reterr, -EINVAL, "the %s needs a step of at least 1 after /", f->title);
        }
        if (!is_range) {
            return err_set(reterr, -EINVAL, "the %s has a step without a range; write %u-%u/%u",
                f->title, first, f->max, step);
        }
    }
    *set |= set_of(first, last, step);
    return 0;
}

static int read_field(const struct field *f, struct bytes text, uint64_t *set, struct err *reterr)
{
    do {
        if (take_item(f, &text, set, reterr) < 0) {
            return -EINVAL;
        }
    } while (take_char(&text, ','));
    return text.len == 0 ? 0 : fail_syntax(f, reterr);
}

static bool has_date(const uint64_t sets[FIELDS])
{
    static const unsigned days[] = {0, 31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};

    for (unsigned month = 1; month < ARRAY_SIZE(days); month++) {
        if (set_has(sets[MONTH], month) && (sets[DAY] & set_of(1, days[month], 1)) != 0) {
            return true;
        }
    }
    return false;
}

/* ---- writing the calendar ---- */

static void append_value(struct strbuf *out, enum field_id id, size_t value)
{
    if (id == WEEKDAY) {
        strbuf_append(out, fields[id].names + value * NAME_LEN, NAME_LEN);
    } else {
        strbuf_printf(out, "%02zu", value);
    }
}

static void append_set(struct strbuf *out, enum field_id id, uint64_t set, const char *suffix)
{
    const struct field *f = &fields[id];
    const char *separator = "";

    if (set == set_of(f->min, f->max, 1)) {
        strbuf_printf(out, "*%s", suffix);
        return;
    }
    for (unsigned i = f->min; i <= f->max; i++) {
        if (!set_has(set, i)) {
            continue;
        }
        if (set_has(set << 1, i) && set_has(set, i + 1)) {
            separator = "..";
            continue;
        }
        strbuf_append_str(out, separator);
        append_value(out, id, i);
        separator = ",";
    }
    strbuf_append_str(out, suffix);
}

static void append_calendar(struct strbuf *out, const uint64_t sets[FIELDS])
{
    const uint64_t week = set_of(1, SUNDAY, 1);
    const uint64_t weekdays = (sets[WEEKDAY] | sets[WEEKDAY] << SUNDAY) & week;

    if (weekdays != week) {
        append_set(out, WEEKDAY, weekdays, " ");
    }
    strbuf_append_str(out, "*-");
    append_set(out, MONTH, sets[MONTH], "-");
    append_set(out, DAY, sets[DAY], " ");
    append_set(out, HOUR, sets[HOUR], ":");
    append_set(out, MINUTE, sets[MINUTE], "");
}

/* ---- the schedule ---- */

static int translate_fields(struct words w, struct strbuf *ret, struct err *reterr)
{
    uint64_t sets[FIELDS] = {0};

    if (w.n < FIELDS) {
        return err_set(reterr, -EINVAL,
            "a schedule of cron must have five fields: minute, hour, day of the month, month and "
            "day of "
            "the week");
    }
    for (enum field_id id = 0; id < FIELDS; id++) {
        if (read_field(&fields[id], w.all[id], &sets[id], reterr) < 0) {
            return -EINVAL;
        }
    }
    if (w.all[DAY].data[0] != '*' && w.all[WEEKDAY].data[0] != '*') {
        return err_set(reterr, -EINVAL,
            "cron runs this if either day field matches, which no calendar can say. Write a job "
            "for each field; or, if both must match, a calendar such as Mon *-*-01..07 03:30");
    }
    if (!has_date(sets)) {
        return err_set(reterr, -EINVAL,
            "this time never comes, since no month has such a day; to suspend a job, use when");
    }
    append_calendar(ret, sets);
    return 0;
}

static int translate_word(struct bytes word, struct strbuf *ret, struct err *reterr)
{
    static const char *const meanings[][2] = {{"@hourly", "0 * * * *"}, {"@daily", "0 0 * * *"},
        {"@midnight", "0 0 * * *"}, {"@weekly", "0 0 * * 0"}, {"@monthly", "0 0 1 * *"},
        {"@yearly", "0 0 1 1 *"}, {"@annually", "0 0 1 1 *"}};

    for (size_t i = 0; i < ARRAY_SIZE(meanings); i++) {
        if (bytes_is(word, meanings[i][0])) {
            return translate_fields(split(bytes_str(meanings[i][1])), ret, reterr);
        }
    }
    if (bytes_is(word, "@reboot")) {
        return err_set(reterr, -EINVAL,
            "@reboot is not a time; write a [unit] with WantedBy=multi-user.target");
    }
    return err_set(reterr, -EINVAL,
        "the words of cron are @hourly, @daily, @midnight, @weekly, @monthly, @yearly and "
        "@annually");
}

int cron_translate(struct bytes text, struct strbuf *ret, struct err *reterr)
{
    const struct words w = split(text);
    const bool is_word = bytes_starts_with(w.all[0], BYTES_LITERAL("@"));
    const size_t n_fields = is_word ? 1 : FIELDS;
    const struct bytes zone = w.all[n_fields];
    int r;

    if (w.n > n_fields + 1 || (zone.len > 0 && !isupper(zone.data[0]))) {
        return err_set(reterr, -EINVAL,
            "only a time zone such as Europe/Berlin may follow cron's five fields or its word with "
            "@; leave out seconds, years, the user and the command");
    }
    r = is_word ? translate_word(w.all[0], ret, reterr) : translate_fields(w, ret, reterr);
    if (r == 0 && zone.len > 0) {
        strbuf_append_char(ret, ' ');
        strbuf_append_bytes(ret, zone);
    }
    return r;
}
