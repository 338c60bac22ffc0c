/* The files of values make layers of keys (site_keys.h), each with its shapes (shape.h):
 *
 *     values.yaml, values.d/NAME.yaml              /
 *     web/values.yaml, web/values.d/NAME.yaml      /_group/web/
 *     hosts/web3.yaml                              /_host/web3/
 *
 * The files of a layer share its maps, but a value or a list stands in a single file. */
#include <errno.h>
#include <fnmatch.h>

#include "plan_keys.h"
#include "scope.h"
#include "shape.h"
#include "site.h"
#include "table.h"
#include "tree_files.h"
#include "tree_text.h"

enum { VALUES_BYTES_MAX = 64 << 20 }; /* of all keys and values; aliases multiply a text */

static bool matches(const char *pattern, const char *path)
{
    return fnmatch(pattern, path, FNM_PATHNAME) == 0;
}

/* Returns the caller's prefix of the keys in this file, or NULL for another kind of file. */
static char *layer_of(const char *path)
{
    if (matches("hosts/?*.yaml", path)) {
        return xasprintf(SITE_HOST_VALUES "%.*s/", (int)(strlen(path) - strlen("hosts/.yaml")),
            path + strlen("hosts/"));
    }
    if (strcmp(path, SITE_VALUES_FILE) == 0 || matches(SITE_VALUES_DIRECTORY "/*.yaml", path)) {
        return xstrdup("/");
    }
    return matches("*/" SITE_VALUES_FILE, path) ||
            matches("*/" SITE_VALUES_DIRECTORY "/*.yaml", path)
        ? xasprintf(SITE_GROUP_VALUES "%.*s/", (int)strcspn(path, "/"), path)
        : NULL;
}

static char *file_of(struct bytes key)
{
    struct layered_key k = layered_key_parse(key);

    return k.host.len > 0 ? xasprintf("hosts/%.*s.yaml", (int)k.host.len, k.host.data)
        : k.group.len > 0 ? xasprintf("%.*s/" SITE_VALUES_FILE, (int)k.group.len, k.group.data)
                          : xstrdup(SITE_VALUES_FILE);
}

bool site_is_values_file(const char *path)
{
    _cleanup_free_ char *layer = layer_of(path);

    return layer != NULL;
}

static bool is_reserved(struct bytes setting)
{
    return bytes_is(setting, SITE_NOTICE) || scope_covers(BYTES_LITERAL(SITE_DERIVED), setting) ||
        bytes_starts_with(setting, BYTES_LITERAL(SITE_HOST_VALUES)) ||
        bytes_starts_with(setting, BYTES_LITERAL(SITE_GROUP_VALUES));
}

/* ---- reading ---- */

static void add_to_layer(struct tree *all, const char *layer, const char *path, struct tree_entry e)
{
    _cleanup_strbuf_ struct strbuf key = {0};

    strbuf_append_str(&key, layer);
    strbuf_append_bytes(&key, e.key);
    e.key = strbuf_bytes(&key);
    e.source = path;
    tree_add(all, e);
}

static int parse_file(
    struct site *s, const char *path, const char *layer, struct bytes text, struct err *reterr)
{
    _cleanup_tree_ struct tree t = {0}, shapes = {0};
    const size_t used = s->values.memory.used + s->shapes.memory.used;
    const struct tree_shaping shaping = {&shapes, SITE_VALUES_MAX - s->values.n,
        VALUES_BYTES_MAX - MIN(used, (size_t)VALUES_BYTES_MAX)};
    int rc = tree_text_read_shaped(&t, text, path, &shaping, reterr);
    const bool keeps_slashes = rc == 0 && tree_find(&t, BYTES_LITERAL("")) != NULL;

    if (rc == -E2BIG) {
        return err_set(reterr, -EINVAL,
            "%s: a site has at most %d values, with %d MiB after all aliases; store the rest with "
            "decree import",
            path, SITE_VALUES_MAX, VALUES_BYTES_MAX >> 20);
    }
    if (rc < 0 || tree_text_place(&t, "/", path, reterr) < 0) {
        return -EINVAL;
    }
    for (size_t i = 0; i < t.n; i++) {
        add_to_layer(&s->values, layer, path, t.entries[i]);
        if (is_reserved(bytes_skip(s->values.entries[s->values.n - 1].key, strlen(layer) - 1))) {
            return err_set(reterr, -EINVAL,
                "%s:%u: Decree keeps this name for itself; values for some hosts belong into "
                "GROUP/" SITE_VALUES_FILE " or hosts/NAME.yaml",
                path, t.entries[i].line);
        }
    }
    for (size_t i = 0; i < shapes.n; i++) {
        struct tree_entry e = shapes.entries[i];

        e.key = bytes_skip(e.key, e.is_absolute && !keeps_slashes);
        add_to_layer(&s->shapes, layer, path, e);
    }
    return 0;
}

static int by_key_and_place(const void *a, const void *b)
{
    const struct tree_entry *x = a, *y = b;
    int order = bytes_cmp(x->key, y->key);

    order = order != 0 ? order : strcmp(x->source, y->source);
    return order != 0 ? order : (x->line > y->line) - (x->line < y->line);
}

static int refuse_twice(const struct tree_entry *a, const struct tree_entry *b, struct err *reterr)
{
    (void)text_refuse_key(reterr, layered_key_parse(a->key).setting, "keep only one of both");
    err_prefix(
        reterr, "%s:%u and %s:%u have the same name", a->source, a->line, b->source, b->line);
    return -EINVAL;
}

/* Sorts the entries. Of two equal maps, the map with keys stays. */
static int merge_files(struct tree *t, bool are_shapes, struct err *reterr)
{
    if (t->n > 1) {
        qsort(t->entries, t->n, sizeof(*t->entries), by_key_and_place);
    }
    for (size_t i = 1; i < t->n; i++) {
        struct tree_entry *a = &t->entries[i - 1], *b = &t->entries[i];

        if (!bytes_eq(a->key, b->key)) {
            continue;
        }
        if (a->source != b->source &&
            (!are_shapes || !shape_is_map(shape_of(a)) || !shape_is_map(shape_of(b)))) {
            return refuse_twice(a, b, reterr);
        }
        b->value = shape_is_keyless(shape_of(b)) ? a->value : b->value;
    }
    (void)tree_sort(t);
    return 0;
}

int site_values_parse(struct site *s, struct err *reterr)
{
    int rc = 0;

    for (size_t i = 0; i < s->files.n && rc == 0; i++) {
        const char *path = (const char *)s->files.entries[i].key.data;
        _cleanup_free_ char *layer = layer_of(path);

        rc = layer != NULL ? parse_file(s, path, layer, s->files.entries[i].value, reterr) : 0;
    }
    rc = rc != 0 ? rc : merge_files(&s->shapes, true, reterr);
    rc = rc != 0 ? rc : merge_files(&s->values, false, reterr);
    for (size_t i = 0; i < s->values.n && rc == 0; i++) {
        const struct tree_entry *value = &s->values.entries[i],
                                *shape = tree_find(&s->shapes, value->key);

        rc = shape != NULL && shape->source != value->source ? refuse_twice(shape, value, reterr)
                                                             : 0;
    }
    return rc;
}

/* ---- writing ---- */

static void copy_layer(const struct tree *all, const char *layer, struct tree *ret)
{
    for (size_t i = tree_seek(all, bytes_str(layer));
         i < all->n && bytes_starts_with(all->entries[i].key, bytes_str(layer)); i++) {
        struct tree_entry e = all->entries[i];

        if (!is_reserved(bytes_skip(e.key, strlen(layer) - 1))) {
            e.key = bytes_skip(e.key, strlen(layer));
            tree_add(ret, e);
        }
    }
}

/* The file takes the place of all files of its layer. */
static void write_file(struct site *s, const char *path)
{
    _cleanup_free_ char *layer = layer_of(path);
    _cleanup_tree_ struct tree t = {0}, shapes = {0};
    _cleanup_strbuf_ struct strbuf text = {0};

    for (size_t i = 0; layer != NULL && i < s->files.n; i++) {
        _cleanup_free_ char *other = layer_of((const char *)s->files.entries[i].key.data);

        s->files.entries[i].is_deleted |= other != NULL && strcmp(other, layer) == 0;
    }
    if (layer != NULL) {
        copy_layer(&s->values, layer, &t);
        copy_layer(&s->shapes, layer, &shapes);
    }
    tree_text_yaml_shaped(&t, &shapes, &text);
    tree_add(&s->files, (struct tree_entry){.key = bytes_str(path), .value = strbuf_bytes(&text)});
}

void site_values_edit(struct site *s, const struct tree *edits)
{
    _cleanup_tree_ struct tree paths = {0};

    for (size_t i = 0; i < edits->n; i++) {
        _cleanup_free_ char *path = file_of(edits->entries[i].key);

        tree_add(&s->values, edits->entries[i]);
        tree_add(&paths, (struct tree_entry){.key = bytes_str(path)});
    }
    (void)tree_sort(&s->values);
    (void)tree_sort(&paths);
    for (size_t i = 0; i < paths.n; i++) {
        write_file(s, (const char *)paths.entries[i].key.data);
    }
    (void)tree_sort(&s->files);
}

struct bytes site_list_around(const struct site *s, struct bytes key)
{
    for (size_t end = 1; end < key.len; end++) {
        if (key.data[end] == '/' &&
            shape_is_list(shapes_find(&s->shapes, bytes_make(key.data, end)))) {
            return bytes_make(key.data, end);
        }
    }
    return (struct bytes){0};
}

/* ---- --secrets ---- */

int site_secrets_read(struct tree *ret, const char *path, struct bytes marks, struct err *reterr)
{
    _cleanup_tree_ struct tree t = {0};

    if (tree_files_read(&t, "/", path, reterr) < 0) {
        return -EINVAL;
    }
    if (t.n == 0) { /* as after a failed command in a pipe */
        return err_set(reterr, -EINVAL, "--secrets: %s has no values", path);
    }
    for (size_t i = 0; i < t.n; i++) {
        struct bytes key;

        if (t.entries[i].is_skipped || bytes_starts_with(t.entries[i].key, BYTES_LITERAL("."))) {
            continue;
        }
        add_to_layer(ret, "/", strcmp(path, "-") == 0 ? "standard input" : path, t.entries[i]);
        key = ret->entries[ret->n - 1].key;
        if (!secret_is_marked(marks, key) || is_reserved(layered_key_parse(key).setting)) {
            return text_refuse_key(reterr, key,
                "--secrets has this key, but it is not marked as secret; add a line \"secret = "
                "PREFIX\" to " SITE_CONF_FILE);
        }
    }
    (void)tree_sort(ret);
    return 0;
}
