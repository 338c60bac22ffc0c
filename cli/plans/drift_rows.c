/* Hosts with the same difference share a row, so a large fleet gives a short list. */
#include "drift_rows.h"

#include <inttypes.h>
#include <limits.h>

#include "table.h"

enum {
    ROWS_MAX = 500,     /* more than a person reads */
    EXTRA_ROWS_MAX = 3, /* of a service; more become a single row */
};

static char *shown(const char *text)
{
    return text_escaped(bytes_make(text, strnlen(text, PATH_MAX)));
}

static void add_unit_rows(struct name_map *rows, const char *host, const struct plan_line *line)
{
    for (size_t verb = 0; verb < PLAN_UNIT_VERBS; verb++) {
        for (size_t i = 0; i < line->units[verb].n; i++) {
            _cleanup_free_ char *unit = shown(line->units[verb].items[i]);
            _cleanup_free_ char *row = xasprintf("%-8s %s", plan_unit_verb_names[verb], unit);

            name_map_add(rows, row, host);
        }
    }
}

static size_t count_extra(const struct plan_line *line)
{
    size_t n = 0;

    for (size_t i = 0; i < line->n_drift; i++) {
        n += line->drift[i].kind == DRIFT_EXTRA;
    }
    return n;
}

/* A package may have dozens of files in a tree of the site, and the apply leaves them alone. */
static void add_all_extra(
    struct name_map *rows, const char *host, const struct plan_line *line, size_t n)
{
    _cleanup_free_ char *directory = NULL, *row = NULL;

    for (const struct plan_drift *d = line->drift; d < line->drift + line->n_drift; d++) {
        _cleanup_free_ char *path = d->kind == DRIFT_EXTRA ? shown(d->path) : NULL;
        size_t common = 0;

        if (path == NULL) {
            continue;
        }
        directory = directory != NULL ? directory : xstrdup(path);
        for (size_t i = 0; directory[i] != '\0' && directory[i] == path[i]; i++) {
            common = path[i] == '/' ? i + 1 : common;
        }
        directory[common] = '\0';
    }
    row = xasprintf(
        "%-8s %zu other files in %s stay as they are", drift_kind_names[DRIFT_EXTRA], n, directory);
    name_map_add(rows, row, host);
}

void drift_rows_add(struct name_map *rows, const char *host, const struct plan_line *line)
{
    const size_t n_extra = count_extra(line);

    add_unit_rows(rows, host, line);
    if (n_extra > EXTRA_ROWS_MAX) {
        add_all_extra(rows, host, line, n_extra);
    }
    for (size_t i = 0; i < line->n_drift; i++) {
        const struct plan_drift *d = &line->drift[i];
        _cleanup_free_ char *path = shown(d->path);
        _cleanup_strbuf_ struct strbuf row = {0};

        if (d->kind == DRIFT_EXTRA && n_extra > EXTRA_ROWS_MAX) {
            continue;
        }
        strbuf_printf(&row, "%-8s %s", drift_kind_names[d->kind], path);
        if (d->n_added > 0 || d->n_removed > 0) {
            strbuf_printf(&row, "  +%" PRId64 " -%" PRId64, d->n_added, d->n_removed);
        }
        name_map_add(rows, strbuf_cstr(&row), host);
    }
    if (line->n_unnamed_drift > 0) {
        _cleanup_free_ char *service = shown(line->service);
        _cleanup_free_ char *row =
            xasprintf("and %" PRId64 " more in %s", line->n_unnamed_drift, service);

        name_map_add(rows, row, host);
    }
}

void drift_rows_print(const struct name_map *rows, FILE *out)
{
    const size_t n = rows->keys.n;

    for (size_t i = 0; i < n && i < ROWS_MAX; i++) {
        _cleanup_free_ char *names = names_shorten(rows->lists[i].items, rows->lists[i].n);

        text_printf(out, "%s  on %s\n", rows->keys.items[i], names);
    }
    if (n > ROWS_MAX) {
        text_printf(out, "and %zu more; -o json lists them\n", n - ROWS_MAX);
    }
    if (n > 0) {
        (void)fputc('\n', out);
    }
}
