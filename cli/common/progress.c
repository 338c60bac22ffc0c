/* The line does not wrap, so that the next line replaces all of it. */
#include "progress.h"

#include <inttypes.h>

#include "command_line.h"
#include "escape.h"

enum { COLUMNS_MAX = 79 };

struct progress progress_of(const struct cli *cli, int64_t version)
{
    const char *term = getenv("TERM");

    return (struct progress){cli->format == OUTPUT_AUTO && cli->terminal &&
            isatty(STDERR_FILENO) == 1 && (term == NULL || strcmp(term, "dumb") != 0),
        version};
}

void progress_show(const struct progress *p, const char *format, ...)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    va_list ap;
    size_t len;

    if (p == NULL || !p->is_shown) {
        return;
    }
    if (p->version != 0) {
        strbuf_printf(&text, "version %" PRId64 ": ", p->version);
    }
    va_start(ap, format);
    strbuf_vprintf(&text, format, ap);
    va_end(ap);
    len = MIN(text.len, (size_t)COLUMNS_MAX);
    while (len < text.len && (text.data[len] & 0xc0) == 0x80) { /* within a character */
        len--;
    }
    (void)fputs("\r\033[K\033[?7l", stderr);
    text_printf(stderr, "%.*s", (int)len, (const char *)text.data);
    (void)fputs("\033[?7h", stderr);
}

void progress_clear(const struct progress *p)
{
    if (p != NULL && p->is_shown) {
        (void)fputs("\r\033[K", stderr);
    }
}

void names_add(json_t *lists, const char *id, const char *name)
{
    if (json_object_get(lists, id) == NULL) {
        (void)json_object_set_new_nocheck(lists, id, json_array());
    }
    (void)json_array_append_new(json_object_get(lists, id), json_string_nocheck(name));
}
