/* Files of values may hold secrets, so values are compared key by key. The commands of a new
 * service are always shown, since they will run as root. */
#include "site_diff.h"

#include <fnmatch.h>

#include "changes.h"
#include "diff.h"
#include "hidden_changes.h"
#include "ini_file.h"
#include "link_mark.h"
#include "masked_diff.h"
#include "scope.h"
#include "table.h"

enum { TREE_FILES_MIN = 4, ACTION_COLUMNS = 9 /* before the key in a row */ };

static void add_row(
    struct key_change k, const char *action, const char *field, json_t *rows, struct strbuf *text)
{
    _cleanup_free_ char *name = text_escaped(k.key);

    action = action != NULL ? action
        : k.before == NULL  ? "add"
        : k.after == NULL   ? "delete"
                            : "change";
    json_array_append_new(rows, json_pack("{s:s, s:s}", "action", action, field, name));
    strbuf_printf(text, "%-8s %s", action, name);
}

size_t site_diff_summarize(const json_t *rows, size_t n_max, struct arena *a, struct texts *list)
{
    size_t n = 0;

    v3_for_each (row, rows) {
        const char *action = v3_text(row, "action");

        if (strcmp(action, "keep") == 0) {
            continue;
        }
        if (list->n < n_max) {
            _cleanup_free_ char *text =
                xasprintf("%s %s%s", action, v3_text(row, "path"), v3_text(row, "key"));

            texts_add(a, list, text);
        }
        n++;
    }
    return n;
}

static struct bytes value_of(const struct tree_entry *e)
{
    return e != NULL ? e->value : (struct bytes){0};
}

/* Indented, so that no line can pose as a row. */
static void add_indented(struct bytes rest, struct strbuf *text)
{
    for (size_t i = 0; rest.len > 0; i++) {
        struct bytes line = bytes_cut(&rest, '\n');

        if (i >= 2) { /* after the labels */
            strbuf_append_str(text, "\n    ");
            strbuf_append_bytes(text, line);
        }
    }
}

void site_diff_lines(struct bytes before, struct bytes after, struct strbuf *text)
{
    _cleanup_strbuf_ struct strbuf diff = {0};

    diff_unified((struct diff_side){"", before}, (struct diff_side){"", after}, &diff);
    add_indented(strbuf_bytes(&diff), text);
}

static void add_lines(struct key_change k, struct strbuf *text)
{
    const struct bytes before = value_of(k.before), after = value_of(k.after);

    if (secret_has_private_key(before) || secret_has_private_key(after)) {
        strbuf_append_str(text, "  (a private key)");
    } else if (!diff_has_lines(before) || !diff_has_lines(after)) {
        strbuf_printf(text, "  (%s -> %s)", text_size(before.len).text, text_size(after.len).text);
    } else {
        site_diff_lines(before, after, text);
    }
}

static void add_commands(struct key_change k, struct strbuf *text)
{
    static const char *const names[] = {
        "setup", "check", "reload", "restart", "verify", "run", "dest"};
    _cleanup_ini_ struct ini ini = {0};

    (void)ini_init(&ini, "", k.after->value, NULL);
    for (int item; (item = ini_next(&ini, NULL)) != INI_END;) {
        for (size_t i = 0; i < ARRAY_SIZE(names) && item == INI_PAIR; i++) {
            if (ini_name_is(&ini, names[i])) {
                strbuf_printf(text, "\n    +%s = %s", names[i], ini_command(&ini));
            }
        }
    }
}

static void add_link(struct key_change k, json_t *rows, struct strbuf *text)
{
    k.key.len -= strlen(SITE_LINK_MARK);
    add_row(k, NULL, "path", rows, text);
    strbuf_append_str(text, "  (a link to ");
    text_escape(text, value_of(k.after != NULL ? k.after : k.before));
    strbuf_append_str(text, ")\n");
}

/* The outermost new directory of the path among the copies or templates; or nothing. */
static struct bytes find_new_tree(const struct site *before, const char *path)
{
    for (const char *slash = path; (slash = strchr(slash + 1, '/')) != NULL;) {
        _cleanup_free_ char *directory = xstrndup(path, (size_t)(slash - path));
        const bool is_source =
            site_is_copy(directory) || fnmatch("*/templates/*", directory, 0) == 0;

        if (is_source && !tree_has_at_or_below(&before->files, bytes_str(directory))) {
            return bytes_make(path, strlen(directory));
        }
    }
    return (struct bytes){0};
}

/* The first file of a new tree prints a line for all. Returns whether that line covers the file. */
static bool add_new_tree(
    const struct site *before, const struct site *after, struct key_change k, struct strbuf *text)
{
    const struct bytes directory = find_new_tree(before, (const char *)k.key.data);
    struct tree_span files;

    if (directory.len == 0) {
        return false;
    }
    files = tree_below(&after->files, directory);
    if (files.end - files.first < TREE_FILES_MIN) {
        return false;
    }
    if (k.after == files.first) {
        strbuf_append_str(text, "add      ");
        text_escape(text, directory);
        strbuf_printf(text, "/  (%td files)\n", files.end - files.first);
    }
    return true;
}

static void add_file(struct key_change k, bool is_brief, json_t *rows, struct strbuf *text)
{
    const char *path = (const char *)k.key.data;
    const bool is_source = strstr(path, "/templates/") != NULL || site_is_copy(path);

    if (path_has_link_mark(path)) {
        add_link(k, rows, text);
        return;
    }
    add_row(k, NULL, "path", rows, text);
    if (k.before == NULL && is_brief && fnmatch("*/conf.d/*", path, FNM_PATHNAME) == 0) {
        add_commands(k, text);
    } else if (k.after != NULL && (k.before != NULL || !is_source)) {
        add_lines(k, text);
    }
    strbuf_append_char(text, '\n');
}

void site_diff_files(const struct site *before, const struct site *after, bool is_brief,
    json_t *rows, struct strbuf *text)
{
    _cleanup_changes_ struct changes c =
        changes_between((struct selection){"", true}, &before->files, &after->files, true);
    _cleanup_strbuf_ struct strbuf unprinted = {0};

    for (size_t i = 0; i < c.n; i++) {
        struct key_change k = c.list[i];
        const char *path = (const char *)k.key.data;

        if (site_is_values_file(path) || site_is_own_file(path)) {
            continue;
        }
        add_file(k, is_brief, rows,
            is_brief && add_new_tree(before, after, k, text) ? &unprinted : text);
    }
    hidden_changes_name(before, after, rows, text);
}

static void add_short(const struct tree_entry *e, struct strbuf *text)
{
    if (e == NULL || e->value.len > DIFF_SHORT_VALUE_BYTES || secret_has_private_key(e->value)) {
        strbuf_printf(text, "(%s)", e == NULL ? "absent" : text_size(e->value.len).text);
    } else {
        strbuf_append_char(text, '"');
        text_escape(text, e->value);
        strbuf_append_char(text, '"');
    }
}

void site_diff_value(
    struct key_change k, const char *action, struct bytes marks, json_t *rows, struct strbuf *text)
{
    add_row(k, action, "key", rows, text);
    strbuf_append_str(text, "  ");
    if (secret_is_marked(marks, k.key)) {
        strbuf_append_str(text, SECRET_MASK);
    } else if (action == NULL && (k.before == NULL || k.after == NULL)) {
        add_short(k.before != NULL ? k.before : k.after, text);
    } else {
        add_short(k.before, text);
        strbuf_append_str(text, action == NULL ? " -> " : " in the store, ");
        add_short(k.after, text);
        strbuf_append_str(text, action == NULL ? "" : " in the site");
        if (action == NULL &&
            MAX(k.before->value.len, k.after->value.len) > DIFF_SHORT_VALUE_BYTES) {
            add_lines(k, text);
        }
    }
    strbuf_append_char(text, '\n');
}

/* ---- the kept text of an apply ---- */

/* The action and the key or the file, without the values behind them. */
static struct bytes head_of(struct bytes row)
{
    const size_t start = MIN(row.len, (size_t)ACTION_COLUMNS);

    return bytes_make(row.data, bytes_find(row, BYTES_LITERAL("  "), start));
}

/* The row of a list stands for all keys below it, and a row may quote another layer. */
static bool stands_for_mark(struct bytes key, struct bytes mark)
{
    const struct bytes setting = layered_key_parse(key).setting;
    _cleanup_strbuf_ struct strbuf path = {};

    if (key.len == 0 || mark.len == 0) {
        return false;
    }
    strbuf_append_str(&path, mark.data[0] == '/' ? "" : "/");
    strbuf_append_bytes(&path, mark);
    return setting.len == 0 ||
        scope_covers(setting, layered_key_parse(strbuf_bytes(&path)).setting);
}

/* The whole rest of the row counts too, since a key may have two blanks. The status page has the
 * same rule, and tests/unit/cli/secret_masks.json tests both. */
static bool is_about_secret(struct bytes row, struct bytes marks)
{
    const size_t start = MIN(row.len, (size_t)ACTION_COLUMNS);
    _cleanup_strbuf_ struct strbuf below = {0};

    strbuf_append_bytes(&below, bytes_skip(head_of(row), start));
    strbuf_append_char(&below, '/');
    if (secret_is_marked(marks, bytes_skip(row, start)) ||
        secret_is_marked(marks, strbuf_bytes(&below))) {
        return true;
    }
    while (marks.len > 0) {
        if (stands_for_mark(bytes_skip(head_of(row), start), bytes_cut(&marks, '\n'))) {
            return true;
        }
    }
    return false;
}

void site_diff_mask(struct bytes diff, struct bytes marks, struct strbuf *out)
{
    bool is_masked = false;

    while (diff.len > 0) {
        const struct bytes line = bytes_cut(&diff, '\n');
        const bool is_row = !bytes_starts_with(line, BYTES_LITERAL(" "));

        if (is_row) {
            is_masked = line.len > ACTION_COLUMNS && is_about_secret(line, marks);
        }
        if (!is_masked) {
            strbuf_append_bytes(out, line);
            strbuf_append_char(out, '\n');
        } else if (is_row) {
            strbuf_append_bytes(out, head_of(line));
            strbuf_append_str(out, "  " SECRET_MASK "\n");
        }
    }
}

/* ---- the whole difference ---- */

static void add_all_lines(const struct difference *d, struct strbuf *text)
{
    const struct bytes before = value_of(d->k.before), after = value_of(d->k.after);
    _cleanup_strbuf_ struct strbuf diff = {0};

    if (d->k.after != NULL && diff_has_lines(before) && diff_has_lines(after)) {
        (void)masked_diff(before, after, &diff);
        add_indented(strbuf_bytes(&diff), text);
    } else if (d->k.after != NULL) {
        add_lines(d->k, text);
    }
    if (d->is_hidden) {
        strbuf_append_str(
            text, "\n    NOT SHOWN in full: read it in the directory, or with decree site export");
    }
    strbuf_append_char(text, '\n');
}

static void add_difference(const struct difference *d, json_t *rows, struct strbuf *text)
{
    switch (d->kind) {
    case DIFFERENCE_LINK:
        add_link(d->k, rows, text);
        break;
    case DIFFERENCE_FILE:
    case DIFFERENCE_LONG_VALUE:
        add_row(d->k, NULL, d->kind == DIFFERENCE_FILE ? "path" : "key", rows, text);
        add_all_lines(d, text);
        break;
    case DIFFERENCE_TYPE:
    case DIFFERENCE_TEMPLATE:
        add_row(d->k, "change", "key", rows, text);
        strbuf_append_str(
            text, d->kind == DIFFERENCE_TEMPLATE ? "  (it is a !template)\n" : "  (its type)\n");
        break;
    default:
        site_diff_value(d->k, NULL, bytes_str(d->is_masked ? "/" : ""), rows, text);
    }
}

void site_diff_whole(const struct site_difference *all, json_t *rows, struct strbuf *text)
{
    for (const struct difference *d = all->all; d < all->all + all->n; d++) {
        add_difference(d, rows, text);
        field_set_flag(json_array_get(rows, json_array_size(rows) - 1), "hidden", d->is_hidden);
    }
}
