/* A line with # describes a file whose lines are not shown, such as a binary file. */
#include "short_diff.h"

#define MARGIN "    "
#define INDENT "\n" MARGIN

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

struct name_set short_diff_lines_of(struct bytes printed)
{
    struct name_set lines = {0};

    while (printed.len > 0) {
        const struct bytes line = bytes_cut(&printed, '\n');

        if (bytes_starts_with(line, bytes_str(MARGIN))) {
            _cleanup_free_ char *text = xstrndup((const char *)line.data, line.len);

            name_set_add(&lines, text + strlen(MARGIN));
        }
    }
    return lines;
}

bool short_diff_is_within(struct bytes hunks, const struct name_set *printed_lines)
{
    while (hunks.len > 0) {
        const struct bytes line = bytes_cut(&hunks, '\n');
        _cleanup_free_ char *text = nullptr;

        if (!is_change(line)) {
            continue;
        }
        text = xstrndup((const char *)line.data, line.len);
        if (!name_set_has(printed_lines, text)) {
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
