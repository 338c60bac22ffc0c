/* Hosts with the same difference share a row, so a large fleet gives a short list. */
#include "drift_rows.h"

#include <inttypes.h>
#include <limits.h>

#include "table.h"

enum {
    ROWS_MAX = 500,     /* more than a person reads */
    EXTRA_ROWS_MAX = 3, /* of the same hosts; more become a single row */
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

void drift_rows_add(struct drift_rows *all, const char *host, const struct plan_line *line)
{
    struct name_map *rows = &all->rows;

    add_unit_rows(rows, host, line);
    for (size_t i = 0; i < line->n_drift; i++) {
        const struct plan_drift *d = &line->drift[i];
        _cleanup_free_ char *path = shown(d->path);
        _cleanup_strbuf_ struct strbuf row = {0};

        if (d->kind == DRIFT_EXTRA) {
            name_map_add(&all->extra, path, host);
            continue;
        }
        if (texts_have(line->deleted, d->path)) {
            strbuf_printf(&row, "%-8s %s  (%s)", "remove", path, drift_kind_names[d->kind]);
        } else {
            strbuf_printf(&row, "%-8s %s", drift_kind_names[d->kind], path);
        }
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

/* The caller frees it. */
static char *common_directory(const struct str_list *paths)
{
    char *directory = xstrdup(paths->items[0]);

    for (size_t k = 0; k < paths->n; k++) {
        size_t common = 0;

        for (size_t i = 0; directory[i] != '\0' && directory[i] == paths->items[k][i]; i++) {
            common = directory[i] == '/' ? i + 1 : common;
        }
        directory[common] = '\0';
    }
    return directory;
}

/* A package may have dozens of files in a tree of the site, and the apply leaves them alone. So the
 * files that the same hosts have share a row. A leftover of a single host still stands out. */
static void print_extra(const struct name_map *extra, FILE *out)
{
    _cleanup_name_map_ struct name_map paths = {0}; /* by the names of their hosts */
    const char *word = drift_kind_names[DRIFT_EXTRA];

    for (size_t i = 0; i < extra->keys.n; i++) {
        _cleanup_free_ char *names = names_shorten(extra->lists[i].items, extra->lists[i].n);

        name_map_add(&paths, names, extra->keys.items[i]);
    }
    for (size_t i = 0; i < paths.keys.n && i < ROWS_MAX; i++) {
        const struct str_list *list = &paths.lists[i];
        _cleanup_free_ char *directory = common_directory(list);

        if (list->n > EXTRA_ROWS_MAX) {
            text_printf(out, "%-8s %zu other files in %s stay as they are  on %s\n", word, list->n,
                directory, paths.keys.items[i]);
            continue;
        }
        for (size_t k = 0; k < list->n; k++) {
            text_printf(out, "%-8s %s  on %s\n", word, list->items[k], paths.keys.items[i]);
        }
    }
}

void drift_rows_deinit(struct drift_rows *all)
{
    name_map_deinit(&all->rows);
    name_map_deinit(&all->extra);
}

void drift_rows_print(const struct drift_rows *all, FILE *out)
{
    const struct name_map *rows = &all->rows;
    const size_t n = rows->keys.n;

    for (size_t i = 0; i < n && i < ROWS_MAX; i++) {
        _cleanup_free_ char *names = names_shorten(rows->lists[i].items, rows->lists[i].n);

        text_printf(out, "%s  on %s\n", rows->keys.items[i], names);
    }
    if (n > ROWS_MAX) {
        text_printf(out, "and %zu more; -o json lists them\n", n - ROWS_MAX);
    }
    print_extra(&all->extra, out);
    if (n + all->extra.keys.n > 0) {
        (void)fputc('\n', out);
    }
}
