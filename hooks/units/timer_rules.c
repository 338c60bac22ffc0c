/* A span that this file cannot read is left to systemd, which ignores a wrong setting. */
#include "timer_rules.h"

#include <fnmatch.h>
#include <stdcountof.h>

#define BLANKS " \t"

constexpr double US_PER_S = 1e6;
constexpr double AT_ONCE_S = 60; /* systemd's default accuracy */

/* The lines On…= of the file, without blanks at their beginning. */
static struct str_list schedule_of(const struct unit_file *f)
{
    struct str_list lines = {};

    for (struct bytes rest = strbuf_bytes(&f->settings); rest.len > 0;) {
        const struct bytes raw = bytes_cut(&rest, '\n');
        _cleanup_free_ char *text = xstrndup((const char *)raw.data, raw.len);
        const char *line = text + strspn(text, BLANKS);

        if (fnmatch("On@(*Sec|Calendar|*Change)*([ \t])=*", line, FNM_EXTMATCH) == 0) {
            LIST_ADD(lines.items, lines.n) = xstrdup(line);
        }
    }
    return lines;
}

bool timer_has_new_schedule(const struct unit_file *before, const struct unit_file *after)
{
    _cleanup_str_list_ struct str_list a = schedule_of(before), b = schedule_of(after);

    for (size_t i = 0; i < a.n && i < b.n; i++) {
        if (strcmp(a.items[i], b.items[i]) != 0) {
            return true;
        }
    }
    return a.n != b.n;
}

/* The units of systemd.time(7). Returns a negative number for any other word. */
static double seconds_of_unit(const char *word)
{
    static const struct {
        const char *pattern;
        double seconds;
    } units[] = {{"@(us|usec|µs|μs)", 1e-6}, {"@(ms|msec)", 1e-3}, {"?(s|sec|second|seconds)", 1},
        {"@(m|min|minute|minutes)", 60}, {"@(h|hr|hour|hours)", 3600}, {"@(d|day|days)", 86400},
        {"@(w|week|weeks)", 604800}, {"@(M|month|months)", 2629800}, {"@(y|year|years)", 31557600}};

    for (size_t i = 0; i < countof(units); i++) {
        if (fnmatch(units[i].pattern, word, FNM_EXTMATCH) == 0) {
            return units[i].seconds;
        }
    }
    return -1;
}

/* Reads a span such as "1h 30min". Returns a negative number for any other text. */
static double seconds_of_span(const char *text)
{
    double sum = -1;

    for (text += strspn(text, BLANKS); *text != '\0'; text += strspn(text, BLANKS)) {
        _cleanup_free_ char *number = xstrndup(text, strspn(text, "0123456789."));
        _cleanup_free_ char *word = nullptr;

        text += strlen(number);
        text += strspn(text, BLANKS);
        word = xstrndup(text, strcspn(text, BLANKS "0123456789."));
        text += strlen(word);
        if (number[0] == '\0' || seconds_of_unit(word) < 0) {
            return -1;
        }
        sum = MAX(sum, 0.0) + (strtod(number, nullptr) * seconds_of_unit(word));
    }
    return sum;
}

static bool has_passed(double span_s, uint64_t age_us)
{
    return age_us != 0 && span_s <= (double)age_us / US_PER_S;
}

static bool is_named(const char *line, const char *name)
{
    return bytes_starts_with(bytes_str(line), bytes_str(name));
}

static bool fires_early(const char *line, const struct timer_facts *f)
{
    const double span_s = seconds_of_span(strchr(line, '=') + 1);

    if (span_s < 0) {
        return false;
    }
    if (is_named(line, "OnActiveSec")) { /* it counts anew after each daemon-reload */
        return f->has_run || span_s <= AT_ONCE_S;
    }
    if (is_named(line, "OnBootSec") || is_named(line, "OnStartupSec")) {
        return !f->has_run && has_passed(span_s, f->boot_age_us);
    }
    if (is_named(line, "OnUnitActiveSec")) {
        return has_passed(span_s, f->job_start_age_us);
    }
    return is_named(line, "OnUnitInactiveSec") && has_passed(span_s, f->job_end_age_us);
}

char *timer_early_setting(const struct unit_file *timer, const struct timer_facts *f)
{
    _cleanup_str_list_ struct str_list lines = schedule_of(timer);

    /* An empty value drops all earlier settings. */
    for (size_t i = lines.n; i-- > 0 && strchr(lines.items[i], '=')[1] != '\0';) {
        if (fires_early(lines.items[i], f)) {
            return xstrdup(lines.items[i]);
        }
    }
    return nullptr;
}
