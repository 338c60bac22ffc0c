/* The parser of durations. It reads number and unit in turn and adds them up. Sums stay at
 * UINT64_MAX when they overflow. No rule allows this value, so a number of any length is reported
 * as "outside". */
#include "duration.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

/* Ascending, each a multiple of the unit before it. */
static const struct unit {
    const char *name;
    uint64_t ms;
} units[] = {
    {"ms", 1}, {"s", 1000}, {"m", 60 * 1000}, {"h", 60 * 60 * 1000}, {"d", 24 * 60 * 60 * 1000}};

/* The milliseconds of the unit name[0..len), 0 when there is no such unit. */
static uint64_t unit_ms(const char *name, size_t len)
{
    for (size_t i = 0; i < ARRAY_SIZE(units); i++) {
        if (strlen(units[i].name) == len && memcmp(units[i].name, name, len) == 0) {
            return units[i].ms;
        }
    }
    return 0;
}

static uint64_t add_saturated(uint64_t total, uint64_t n, uint64_t factor)
{
    uint64_t part;

    return __builtin_mul_overflow(n, factor, &part) || __builtin_add_overflow(total, part, &total)
        ? UINT64_MAX
        : total;
}

/* Adds the number at *p, with its unit, to *total and moves *p behind both. */
static bool take_part(const char **p, uint64_t *total)
{
    uint64_t n, unit, fraction = 0, scale = 1;
    char *end;
    size_t len;

    if (!isdigit((unsigned char)**p)) {
        return false;
    }
    n = strtoull(*p, &end, 10); /* ULLONG_MAX on overflow */
    if (*end == '.') {
        for (end++; isdigit((unsigned char)*end); end++) {
            if (scale < 1000 * 1000 * 1000) { /* more digits change no millisecond */
                fraction = fraction * 10 + (uint64_t)(*end - '0');
                scale *= 10;
            }
        }
    }
    len = strcspn(end, "0123456789");
    unit = unit_ms(end, len);
    *total = add_saturated(*total, n, unit);
    *total = add_saturated(*total, fraction * unit / scale, 1);
    *p = end + len;
    return unit != 0;
}

/* Writes ms in the largest unit up to hours without a remainder: "10m". */
static const char *write_plainly(uint64_t ms, char *buf, size_t size)
{
    size_t i = ARRAY_SIZE(units) - 2;

    while (ms % units[i].ms != 0) {
        i--;
    }
    (void)snprintf(buf, size, "%" PRIu64 "%s", ms / units[i].ms, units[i].name);
    return buf;
}

int duration_parse(
    const char *text, const struct duration_rule *rule, uint64_t *ret_ms, struct err *reterr)
{
    bool is_bare = text[0] != '\0' && text[strspn(text, "0123456789")] == '\0';
    const char *p = text;
    char min[32], max[32];
    uint64_t total = 0;

    decree_assert(rule->min_ms <= rule->max_ms && rule->max_ms < UINT64_MAX);
    if (is_bare) {
        uint64_t n = strtoull(text, NULL, 10);

        if (n != 0 && rule->bare_ms == 0) {
            return err_set(reterr, DECREE_EINVALID_CONFIG,
                "\"%s\" has no unit; write %sms, %ss, %sm or %sh", text, text, text, text, text);
        }
        total = add_saturated(0, n, rule->bare_ms);
    }
    while (!is_bare && (p == text || *p != '\0')) {
        if (!take_part(&p, &total)) {
            return err_set(reterr, DECREE_EINVALID_CONFIG,
                "\"%s\" is not a duration; write for example 500ms, 2s or 1m30s", text);
        }
    }
    if (total < rule->min_ms || total > rule->max_ms) {
        return err_set(reterr, DECREE_EINVALID_CONFIG, "\"%s\" is outside %s to %s", text,
            write_plainly(rule->min_ms, min, sizeof(min)),
            write_plainly(rule->max_ms, max, sizeof(max)));
    }
    *ret_ms = total;
    return 0;
}
