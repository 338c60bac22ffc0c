/* People look for yesterday's changes, and whether they are still live. Scripts get the columns of
 * `decree site log` instead. */
#include "site_history.h"

#include <time.h>

#include "clock.h"
#include "hint.h"
#include "secret_keys.h"
#include "site_words.h"
#include "table.h"

enum { CHANGES_MAX = 3, DAY_S = 24 * 60 * 60 };

static bool is_on_day(const struct tm *day, time_t time_s)
{
    struct tm other;

    (void)localtime_r(&time_s, &other);
    return day->tm_year == other.tm_year && day->tm_yday == other.tm_yday;
}

static void add_time(struct table *t, int64_t time_ms)
{
    const time_t now_s = (time_t)clock_wall_s(), time_s = (time_t)(time_ms / 1000);
    struct tm tm = {0};

    (void)localtime_r(&time_s, &tm);
    if (is_on_day(&tm, now_s)) {
        table_addf(t, "today %02d:%02d", tm.tm_hour, tm.tm_min);
    } else if (is_on_day(&tm, now_s - DAY_S)) {
        table_addf(t, "yesterday %02d:%02d", tm.tm_hour, tm.tm_min);
    } else {
        table_addf(t, "%d-%02d-%02d %02d:%02d", tm.tm_year + 1900, tm.tm_mon + 1, tm.tm_mday,
            tm.tm_hour, tm.tm_min);
    }
}

/* change: "ACTION NAME", or the number of the rest. */
static void append_change(const char *change, struct strbuf *out)
{
    struct bytes name = bytes_str(change);
    const struct bytes action = bytes_cut(&name, ' ');
    const struct layered_key k = layered_key_parse(name);
    const struct bytes layer = k.host.len > 0 ? k.host : k.group;

    if (!bytes_is(action, "change")) {
        strbuf_printf(out, "%.*s ", (int)action.len, (const char *)action.data);
    }
    strbuf_append_bytes(out, k.setting);
    if (layer.len > 0) {
        strbuf_printf(out, " of %.*s", (int)layer.len, (const char *)layer.data);
    }
}

/* The caller's. */
static char *describe(const struct site_entry *e)
{
    const struct texts changes = e->record.left == 0 ? e->record.changes : (struct texts){0};
    _cleanup_free_ char *notes = site_entry_notes(e);
    struct strbuf text = {0};

    for (size_t i = 0; i < MIN(changes.n, (size_t)CHANGES_MAX); i++) {
        strbuf_append_str(&text, i > 0 ? ", " : "");
        append_change(changes.items[i], &text);
    }
    strbuf_append_str(&text, changes.n > CHANGES_MAX ? " and more" : "");
    strbuf_append_str(&text, text.len == 0 ? e->record.remark : "");
    if (text.len > 0 && notes[0] != '\0') {
        strbuf_append_str(&text, e->record.message[0] != '\0' ? ": " : " ");
    }
    strbuf_append_str(&text, notes);
    strbuf_append_str(&text, text.len == 0 ? "no file or value of the site has changed" : "");
    return strbuf_take_cstr(&text);
}

static void add_reboot(struct table *t, const struct reboot_entry *e, bool is_signed)
{
    const struct reboot_status *s = &e->status;
    _cleanup_strbuf_ struct strbuf text = {0};

    strbuf_printf(&text, "reboot of %s%s%s", e->host, s->reason[0] != '\0' ? ": " : "", s->reason);
    if (s->detail[0] != '\0') {
        strbuf_printf(&text, " (%s)", s->detail);
    }
    table_addf(t, "-");
    add_time(t, s->order_ms);
    table_addf(t, "%s", s->by);
    table_addf(t, "%s", reboot_status_word(s));
    if (is_signed) {
        table_addf(t, "-");
    }
    table_addf(t, "-");
    table_addf(t, "%s", strbuf_cstr(&text));
}

/* Adds the reboots from *at on that are not older than the time. */
static void add_reboots(
    struct table *t, const struct reboot_log *log, size_t *at, int64_t since_ms, bool is_signed)
{
    for (; *at < log->n && log->entries[*at].status.order_ms >= since_ms; (*at)++) {
        add_reboot(t, &log->entries[*at], is_signed);
    }
}

void site_history_print(const struct site_state *s, const struct reboot_log *reboots)
{
    const bool is_signed = site_state_is_signed(s);
    _cleanup_table_ struct table *t =
        table_new(is_signed ? "VERSION|TIME|USER|OUTCOME|SIGNER?|COMMIT?|CHANGES"
                            : "VERSION|TIME|USER|OUTCOME|COMMIT?|CHANGES");
    bool has_unwritten = false;
    size_t n_reboots = 0;

    for (const struct site_entry *e = s->timeline.entries; e < s->timeline.entries + s->timeline.n;
        e++) {
        const struct checkout *from = &e->record.checkout;
        _cleanup_free_ char *number = site_entry_shown_cell(s, e), *changes = describe(e);

        add_reboots(t, reboots, &n_reboots, e->record.time_ms, is_signed);
        table_addf(t, "%s", number);
        add_time(t, e->record.time_ms);
        table_addf(t, "%s", site_entry_user(e));
        table_addf(t, "%s", site_entry_fate(&s->timeline, e));
        if (is_signed) {
            table_addf(t, "%s", e->record.signer[0] != '\0' ? e->record.signer : "-");
        }
        table_addf(t, "%.8s%s", from->commit[0] != '\0' ? from->commit : "-",
            from->has_changes ? "+changes" : "");
        table_addf(t, "%s", changes);
        has_unwritten = has_unwritten || number[0] == '(';
    }
    add_reboots(t, reboots, &n_reboots, 0, is_signed);
    table_print(t, stdout);
    if (isatty(STDOUT_FILENO) == 1) {
        hint_printf(stdout, "\n%sFor details: decree log VERSION\n",
            has_unwritten ? "A version in parentheses is not written. " : "");
    }
}
