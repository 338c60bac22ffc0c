/* Tables, sizes and ages. A table collects its cells, already escaped, and measures the columns
 * when it is printed. */
#include "table.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#include "table_layout.h"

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

struct quantity text_time(uint64_t time_ms)
{
    time_t seconds = (time_t)(time_ms / 1000);
    struct quantity q = {"-"};
    struct tm tm;

    if (seconds != 0 && gmtime_r(&seconds, &tm) != NULL) {
        (void)strftime(q.text, sizeof(q.text), "%Y-%m-%dT%H:%M:%SZ", &tm);
    }
    return q;
}

void table_add_time(struct table *t, uint64_t time_ms)
{
    table_add(t, bytes_str(text_time(time_ms).text), 0);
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

static size_t width_of(FILE *out)
{
    return isatty(fileno(out)) == 1 ? text_terminal_width() : SIZE_MAX;
}

void table_print(const struct table *t, FILE *out)
{
    table_layout_print(t->cells, t->n, t->columns, width_of(out), out);
}

void table_print_pair(const char *label, const char *text)
{
    _cleanup_free_ char *escaped = text_escaped(bytes_str(text));

    table_layout_print_pair(label, escaped, width_of(stdout), stdout);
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

    return ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col >= 20 ? size.ws_col : 80;
}
