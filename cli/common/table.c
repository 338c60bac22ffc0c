/* Tables, sizes and ages. A table collects its cells, already escaped, and measures the columns
 * when it is printed. */
#include "table.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <sys/ioctl.h>
#include <time.h>

struct table {
    size_t columns;
    char **cells; /* owned; escaped; the titles, then row by row */
    size_t n;
};

int text_refuse_key(struct err *reterr, struct bytes key, const char *why)
{
    _cleanup_free_ char *text = text_escaped(key);

    return err_set(reterr, -EINVAL, "\"%s\": %s", text, why);
}

struct table *table_new(const char *titles)
{
    struct table *t = xcalloc(1, sizeof(*t));

    for (struct bytes rest = bytes_str(titles); rest.len > 0; t->columns++) {
        table_add(t, bytes_cut(&rest, '|'), 0);
    }
    return t;
}

void table_freep(struct table **t)
{
    for (size_t i = 0; i < (*t)->n; i++) {
        free((*t)->cells[i]);
    }
    free((*t)->cells);
    free(*t);
}

/* Counts characters, as the width in columns. A wide character counts as one, which only costs
 * alignment. */
static size_t text_width(struct bytes b)
{
    size_t n = 0;

    for (size_t i = 0; i < b.len; i++) {
        n += (b.data[i] & 0xc0) != 0x80;
    }
    return n;
}

void table_add(struct table *t, struct bytes cell, size_t width_max)
{
    struct strbuf text = {0};
    size_t width = 0, before_last = 0;

    while (cell.len > 0) {
        size_t start = text.len;

        text_escape_one(&text, &cell);
        width += text_width(bytes_make(text.data + start, text.len - start));
        if (width_max != 0 && width > width_max) {
            text.len = before_last;
            strbuf_append_str(&text, "…");
            break;
        }
        if (width_max != 0 && width <= width_max - 1) {
            before_last = text.len;
        }
    }
    LIST_ADD(t->cells, t->n) = strbuf_take_cstr(&text);
}

void table_add_time(struct table *t, uint64_t time_ms)
{
    time_t seconds = (time_t)(time_ms / 1000);
    char text[40] = "-";
    struct tm tm;

    if (seconds != 0 && gmtime_r(&seconds, &tm) != NULL) {
        (void)strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%SZ", &tm);
    }
    table_add(t, bytes_str(text), 0);
}

void table_addf(struct table *t, const char *fmt, ...)
{
    _cleanup_free_ char *text = NULL;
    va_list ap;

    va_start(ap, fmt);
    text = xvasprintf(fmt, ap);
    va_end(ap);
    table_add(t, bytes_str(text), 0);
}

void table_print(const struct table *t, FILE *out)
{
    _cleanup_free_ size_t *widths = xcalloc(t->columns, sizeof(*widths));

    for (size_t i = 0; i < t->n; i++) {
        widths[i % t->columns] = MAX(widths[i % t->columns], text_width(bytes_str(t->cells[i])));
    }
    for (size_t i = 0; i < t->n; i++) {
        size_t gap = widths[i % t->columns] - text_width(bytes_str(t->cells[i])) + 2;

        if ((i + 1) % t->columns == 0) {
            (void)fprintf(out, "%s\n", t->cells[i]);
        } else {
            (void)fprintf(out, "%s%*s", t->cells[i], (int)gap, "");
        }
    }
}

static struct quantity quantity_of(double number, int decimals, const char *unit)
{
    struct quantity q;

    (void)snprintf(q.text, sizeof(q.text), "%.*f %s", decimals, number, unit);
    return q;
}

struct quantity text_size(uint64_t bytes)
{
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB"};
    double v = (double)bytes;
    size_t u = 0;

    for (; v >= 1024 && u + 1 < ARRAY_SIZE(units); u++) {
        v /= 1024;
    }
    return quantity_of(v, u > 0 && v < 10 ? 1 : 0, units[u]);
}

struct quantity text_age(int64_t ms)
{
    int64_t tenths = ms / 100, s = ms / 1000, minutes = s / 60, hours = s / 3600, days = hours / 24;

    return ms < 0     ? quantity_of(0, 0, "s") /* clocks of two hosts differ */
        : s < 10      ? quantity_of((double)tenths / 10, 1, "s")
        : minutes < 2 ? quantity_of((double)s, 0, "s")
        : hours < 2   ? quantity_of((double)minutes, 0, "min")
        : days < 2    ? quantity_of((double)hours, 0, "h")
                      : quantity_of((double)days, 0, "d");
}

size_t text_terminal_width(void)
{
    struct winsize size;

    return ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col >= 20 ? size.ws_col : 100;
}
