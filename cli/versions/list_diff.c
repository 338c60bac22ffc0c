/* Each item becomes a line with all its values, and the lines are compared. */
#include "list_diff.h"

#include "escape.h"
#include "secret_keys.h"
#include "shape.h"
#include "site_diff.h"

enum { ROWS_MAX = 20 };

/* Returns the number of items. */
static size_t append_items(const struct list_diff *d, const struct tree *t, struct strbuf *out)
{
    _cleanup_tree_ struct tree parts = {0};
    _cleanup_strbuf_ struct strbuf prefix = {0}, key = {0};
    size_t n = 0;

    strbuf_append_bytes(&prefix, d->list);
    strbuf_append_char(&prefix, '/');
    for (size_t i = tree_seek(t, strbuf_bytes(&prefix));
        i < t->n && bytes_starts_with(t->entries[i].key, strbuf_bytes(&prefix)); i++) {
        struct bytes field = bytes_skip(t->entries[i].key, prefix.len);
        size_t position;

        if (shape_is_index(bytes_cut(&field, '/'), &position) &&
            !secret_is_marked(d->marks, t->entries[i].key) &&
            !secret_has_private_key(t->entries[i].value)) {
            strbuf_clear(&key);
            strbuf_printf(&key, "%09zu%c", position, '\0');
            text_escape(&key, field);
            tree_add(&parts,
                (struct tree_entry){.key = strbuf_bytes(&key), .value = t->entries[i].value});
        }
    }
    (void)tree_sort(&parts);
    for (const struct tree_entry *e = parts.entries; e < parts.entries + parts.n; e++) {
        const char *position = (const char *)e->key.data, *field = position + strlen(position) + 1;
        const bool is_last =
            e + 1 == parts.entries + parts.n || strcmp(position, (const char *)e[1].key.data) != 0;

        strbuf_printf(out, "%s%s\"", field, field[0] != '\0' ? ": " : "");
        text_escape(out, e->value);
        strbuf_append_str(out, is_last ? "\"\n" : "\", ");
        n += is_last;
    }
    return n;
}

void list_diff_end(struct list_diff *d)
{
    _cleanup_strbuf_ struct strbuf before = {0}, after = {0};

    if (d->n_rows <= ROWS_MAX) {
        strbuf_append_bytes(d->out, strbuf_bytes(&d->rows));
    } else {
        const size_t n_before = append_items(d, d->before, &before),
                     n_after = append_items(d, d->after, &after);
        _cleanup_free_ char *name = text_escaped(d->list);

        strbuf_printf(d->out, "%-8s %s  a list of %zu items",
            n_before == 0      ? "add"
                : n_after == 0 ? "delete"
                               : "change",
            name, n_before > 0 ? n_before : n_after);
        if (n_before > 0 && n_after > 0) {
            strbuf_printf(d->out, " -> %zu items", n_after);
        }
        site_diff_lines(strbuf_bytes(&before), strbuf_bytes(&after), d->out);
        strbuf_append_char(d->out, '\n');
    }
    strbuf_deinit(&d->rows);
    d->rows = (struct strbuf){0};
    d->n_rows = 0;
}

struct strbuf *list_diff_row(struct list_diff *d, struct bytes list)
{
    if (list.len == 0) {
        return d->out;
    }
    if (!bytes_eq(list, d->list)) {
        list_diff_end(d);
        d->list = list;
    }
    d->n_rows++;
    return &d->rows;
}
