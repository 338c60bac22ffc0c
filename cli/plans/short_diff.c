/* A line with # describes a file whose lines are not shown, such as a binary file. */
#include "short_diff.h"

#define INDENT "\n    "

static bool begins_with(struct bytes line, char mark)
{
    return line.len > 0 && line.data[0] == (uint8_t)mark;
}

static bool is_change(struct bytes line)
{
    return begins_with(line, '+') || begins_with(line, '-') || begins_with(line, '#');
}

size_t short_diff_append(struct bytes hunks, size_t limit, const char *command, struct strbuf *out)
{
    bool follows_change = false, has_gap = false;
    size_t n = 0;

    while (hunks.len > 0) {
        const struct bytes line = bytes_cut(&hunks, '\n');
        const bool is_near = follows_change || is_change(hunks);
        const bool is_wanted = is_change(line) || (begins_with(line, ' ') && is_near);

        if (begins_with(line, '\\')) { /* the note on a missing line break */
            continue;
        }
        follows_change = is_change(line);
        if (!is_wanted) {
            has_gap = n > 0;
            continue;
        }
        if (n++ < limit) {
            strbuf_append_str(out, has_gap ? INDENT "…" INDENT : INDENT);
            strbuf_append_bytes(out, line);
        }
        has_gap = false;
    }
    if (n > limit) {
        strbuf_printf(out, INDENT "… %zu more lines; see %s", n - limit, command);
    }
    return MIN(n, limit);
}

bool short_diff_is_within(struct bytes hunks, struct bytes printed)
{
    while (hunks.len > 0) {
        const struct bytes line = bytes_cut(&hunks, '\n');
        _cleanup_strbuf_ struct strbuf wanted = {0};

        if (!is_change(line)) {
            continue;
        }
        strbuf_append_str(&wanted, INDENT);
        strbuf_append_bytes(&wanted, line);
        strbuf_append_char(&wanted, '\n');
        if (bytes_find(printed, strbuf_bytes(&wanted), 0) == printed.len) {
            return false;
        }
    }
    return true;
}

void short_diff_count(struct bytes hunks, struct line_counts *counts)
{
    while (hunks.len > 0) {
        const struct bytes line = bytes_cut(&hunks, '\n');

        counts->n_added += begins_with(line, '+');
        counts->n_removed += begins_with(line, '-');
        counts->is_partial = counts->is_partial || begins_with(line, '#');
    }
}
