/* The places of the lines do not count, so further changes of the text never hide a kept line. */
#include "kept_lines.h"

#include <ctype.h>

#include "alloc.h"

enum text_id { BASE, CHANGED, NEXT, TEXTS };

struct line {
    struct bytes text;
    enum text_id of;
};

struct lines {
    struct line *all;
    size_t n;
};

/* Blank lines and lone braces come and go with any other change. */
static bool has_word(struct bytes line)
{
    for (size_t i = 0; i < line.len; i++) {
        if (isalnum(line.data[i]) || !isascii(line.data[i])) {
            return true;
        }
    }
    return false;
}

static void add_lines(struct lines *lines, struct bytes text, enum text_id of)
{
    while (text.len > 0) {
        const struct bytes line = bytes_cut(&text, '\n');

        if (has_word(line)) {
            LIST_ADD(lines->all, lines->n) = (struct line){line, of};
        }
    }
}

static int by_text(const void *a, const void *b)
{
    return bytes_cmp(((const struct line *)a)->text, ((const struct line *)b)->text);
}

static bool keeps_line(const size_t counts[TEXTS])
{
    if (counts[CHANGED] > counts[BASE]) {
        return counts[NEXT] > counts[BASE];
    }
    return counts[CHANGED] == counts[BASE] || counts[NEXT] < counts[BASE];
}

static bool keeps_all(const struct lines *sorted)
{
    bool has_change = false;

    for (size_t i = 0; i < sorted->n;) {
        const struct bytes text = sorted->all[i].text;
        size_t counts[TEXTS] = {0};

        for (; i < sorted->n && bytes_eq(sorted->all[i].text, text); i++) {
            counts[sorted->all[i].of]++;
        }
        if (!keeps_line(counts)) {
            return false;
        }
        has_change = has_change || counts[CHANGED] != counts[BASE];
    }
    return has_change;
}

bool lines_keep_change(struct bytes base, struct bytes changed, struct bytes next)
{
    struct lines lines = {0};
    bool is_kept;

    if (bytes_eq(base, changed) || bytes_eq(changed, next)) {
        return true;
    }
    if (changed.len > 0 && memchr(changed.data, 0, changed.len) != NULL) {
        return false;
    }
    add_lines(&lines, base, BASE);
    add_lines(&lines, changed, CHANGED);
    add_lines(&lines, next, NEXT);
    if (lines.n == 0) {
        return false;
    }
    qsort(lines.all, lines.n, sizeof(*lines.all), by_text);
    is_kept = keeps_all(&lines);
    free(lines.all);
    return is_kept;
}
