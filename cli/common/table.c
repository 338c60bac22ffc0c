/* Tables, sizes and ages. A table collects its cells, already escaped, and measures the columns
 * when it is printed. */
#include "table.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#include "diagnostic.h"
#include "table_layout.h"

struct table {
    size_t columns;
    char **cells; /* owned; escaped; the titles, then row by row */
    size_t n;
};

int text_refuse_key(struct err *reterr, struct bytes key, const char *why)
{
    _cleanup_free_ char *text = text_escaped(key);

    (void)err_take(reterr, -EINVAL, diagnostic_fixed(NOWHERE, why));
    err_prefix(reterr, "\"%s\"", text);
    return -EINVAL;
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

size_t text_width_of(FILE *out)
{
    return isatty(fileno(out)) == 1 ? text_terminal_width() : SIZE_MAX;
}

void table_print(const struct table *t, FILE *out)
{
    table_layout_print(t->cells, t->n, t->columns, text_width_of(out), out);
}

void table_print_pair(const char *label, const char *text)
{
    _cleanup_free_ char *escaped = text_escaped(bytes_str(text));

    table_layout_print_pair(label, escaped, text_width_of(stdout), stdout);
}

size_t text_terminal_width(void)
{
    struct winsize size;

    return ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col >= 20 ? size.ws_col : 80;
}
