/* The files of values make layers of keys (site_keys.h), each with its shapes (shape.h):
 *
 *     defaults.d/NAME.yaml                         /, unless the next line hides them
 *     values.yaml, values.d/NAME.yaml              /
 *     clusters/NAME.yaml                           /, and hides both lines above
 *     web/values.yaml, web/values.d/NAME.yaml      /_group/web/
 *     hosts/web3.yaml                              /_host/web3/
 *
 * The files of a layer share its maps, but a value or a list stands in a single file. */
#include <errno.h>
#include <fnmatch.h>

#include "diagnostic.h"
#include "plan_keys.h"
#include "scope.h"
#include "shape.h"
#include "site.h"
#include "table.h"
#include "tree_text.h"

enum { VALUES_BYTES_MAX = 64 << 20 }; /* of all keys and values; aliases multiply a text */

static bool matches(const char *pattern, const char *path)
{
    return fnmatch(pattern, path, FNM_PATHNAME) == 0;
}

static bool is_defaults_file(const char *path)
{
    return matches(SITE_DEFAULTS_DIRECTORY "/*.yaml", path);
}

/* A group may be named "clusters" too. */
bool site_is_cluster_file(const char *path)
{
    return matches(SITE_CLUSTERS_DIRECTORY "/?*.yaml", path) &&
        !matches("*/" SITE_VALUES_FILE, path);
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
    if (is_defaults_file(path) || site_is_cluster_file(path)) {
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

bool site_is_reserved(struct bytes setting)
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

void site_add_to_layer(
    struct shaped *all, const char *layer, const char *path, const struct shaped *read)
{
    /* As tree_text_place has decided for the values. */
    const bool keeps_slashes = tree_find(&read->values, BYTES_LITERAL("")) != NULL;

    for (size_t i = 0; i < read->values.n; i++) {
        add_to_layer(&all->values, layer, path, read->values.entries[i]);
    }
    for (size_t i = 0; i < read->shapes.n; i++) {
        struct tree_entry e = read->shapes.entries[i];

        e.key = bytes_skip(e.key, e.is_absolute && !keeps_slashes);
        add_to_layer(&all->shapes, layer, path, e);
    }
}

static size_t bytes_of(const struct shaped *s)
{
    return s->values.memory.used + s->shapes.memory.used;
}

/* The values of all files, before they override each other. */
struct sources {
    struct shaped defaults, given, of_cluster;
    size_t n_values, bytes;
};

static struct shaped *source_of(struct sources *sources, const char *path)
{
    if (site_is_cluster_file(path)) {
        return &sources->of_cluster;
    }
    return is_defaults_file(path) ? &sources->defaults : &sources->given;
}

static int parse_file(
    struct sources *sources, const struct tree_entry *file, const char *layer, struct err *reterr)
{
    const char *path = (const char *)file->key.data;
    struct shaped *all = source_of(sources, path);
    _cleanup_shaped_ struct shaped read = {0};
    const size_t bytes_before = bytes_of(all), first = all->values.n;
    const struct tree_shaping shaping = {&read.shapes, SITE_VALUES_MAX - sources->n_values,
        VALUES_BYTES_MAX - MIN(sources->bytes, (size_t)VALUES_BYTES_MAX)};
    int rc = tree_text_read_shaped(&read.values, file->value, path, &shaping, reterr);

    if (rc == -E2BIG) {
        return err_at(reterr, -EINVAL, AT_FILE(path),
            "a site has at most %d values, with %d MiB after all aliases; store the rest with "
            "decree import",
            SITE_VALUES_MAX, VALUES_BYTES_MAX >> 20);
    }
    if (rc < 0 || tree_text_place(&read.values, "/", path, reterr) < 0) {
        return -EINVAL;
    }
    site_add_to_layer(all, layer, path, &read);
    sources->n_values += read.values.n;
    sources->bytes += bytes_of(all) - bytes_before;
    for (size_t i = first; i < all->values.n; i++) {
        if (site_is_reserved(bytes_skip(all->values.entries[i].key, strlen(layer) - 1))) {
            return err_at(reterr, -EINVAL, AT_LINE(path, all->values.entries[i].line),
                "Decree keeps this name for itself; values for some hosts belong into "
                "GROUP/" SITE_VALUES_FILE " or hosts/NAME.yaml");
        }
    }
    return 0;
}

static int by_key_and_place(const void *a, const void *b)
{
    const struct tree_entry *x = a, *y = b;
    int order = bytes_cmp(x->key, y->key);

    if (order != 0) {
        return order;
    }
    order = strcmp(x->source, y->source);
    return order != 0 ? order : (x->line > y->line) - (x->line < y->line);
}

static int refuse_twice(const struct tree_entry *a, const struct tree_entry *b, struct err *reterr)
{
    _cleanup_free_ char *name = text_escaped(layered_key_parse(a->key).setting);

    return err_at(reterr, -EINVAL, AT_LINE(a->source, a->line),
        "%s:%u has the name \"%s\" too; keep only one of both", b->source, b->line, name);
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

static int merge_layers(struct shaped *all, struct err *reterr)
{
    int rc = merge_files(&all->shapes, true, reterr);

    if (rc != 0) {
        return rc;
    }
    rc = merge_files(&all->values, false, reterr);
    for (size_t i = 0; i < all->values.n && rc == 0; i++) {
        const struct tree_entry *value = &all->values.entries[i],
                                *shape = tree_find(&all->shapes, value->key);

        rc = shape != NULL && shape->source != value->source ? refuse_twice(shape, value, reterr)
                                                             : 0;
    }
    return rc;
}

static int merge_sources(struct sources *all, struct err *reterr)
{
    int rc = merge_layers(&all->given, reterr);

    if (rc != 0) {
        return rc;
    }
    rc = merge_layers(&all->defaults, reterr);
    if (rc != 0) {
        return rc;
    }
    return merge_layers(&all->of_cluster, reterr);
}

int site_values_parse(struct site *s, struct err *reterr)
{
    struct sources all = {0};
    int rc = 0;

    for (size_t i = 0; i < s->files.n && rc == 0; i++) {
        const struct tree_entry *file = &s->files.entries[i];
        _cleanup_free_ char *layer = layer_of((const char *)file->key.data);

        rc = layer != NULL ? parse_file(&all, file, layer, reterr) : 0;
    }
    if (rc == 0) {
        rc = merge_sources(&all, reterr);
    }
    if (rc == 0) {
        shaped_override(&all.given, &all.of_cluster);
    }
    shaped_deinit(&all.of_cluster);
    s->defaults = all.defaults;
    s->values = all.given.values;
    s->shapes = all.given.shapes;
    if (rc == 0) {
        site_defaults_merge(s);
    }
    return rc;
}

/* ---- writing ---- */

static void copy_layer(
    const struct tree *all, const char *layer, bool of_defaults, struct tree *ret)
{
    for (size_t i = tree_seek(all, bytes_str(layer));
        i < all->n && bytes_starts_with(all->entries[i].key, bytes_str(layer)); i++) {
        struct tree_entry e = all->entries[i];

        if (site_is_default(&e) == of_defaults &&
            !site_is_reserved(bytes_skip(e.key, strlen(layer) - 1))) {
            e.key = bytes_skip(e.key, strlen(layer));
            tree_add(ret, e);
        }
    }
}

/* The file takes the place of all files of its layer. */
static void write_file(struct site *s, const char *path)
{
    _cleanup_free_ char *layer = layer_of(path);
    const bool of_defaults = is_defaults_file(path);
    _cleanup_shaped_ struct shaped own = {0};
    _cleanup_strbuf_ struct strbuf text = {0};

    for (size_t i = 0; layer != NULL && i < s->files.n; i++) {
        const char *other_path = (const char *)s->files.entries[i].key.data;
        _cleanup_free_ char *other = layer_of(other_path);

        if (other != NULL && strcmp(other, layer) == 0 &&
            is_defaults_file(other_path) == of_defaults) {
            s->files.entries[i].is_deleted = true;
        }
    }
    if (layer != NULL) {
        copy_layer(of_defaults ? &s->defaults.values : &s->values, layer, of_defaults, &own.values);
        copy_layer(of_defaults ? &s->defaults.shapes : &s->shapes, layer, of_defaults, &own.shapes);
    }
    tree_text_yaml_shaped(&own.values, &own.shapes, &text);
    tree_add(&s->files, (struct tree_entry){.key = bytes_str(path), .value = strbuf_bytes(&text)});
}

static void take_edits(
    const struct tree *edits, struct tree *given, struct tree *defaults, struct tree *ret_paths)
{
    for (size_t i = 0; i < edits->n; i++) {
        const struct tree_entry *e = &edits->entries[i];
        _cleanup_free_ char *path = site_is_default(e)
            ? xstrdup(SITE_DEFAULTS_DIRECTORY "/" SITE_VALUES_FILE)
            : file_of(e->key);

        tree_add(site_is_default(e) ? defaults : given, *e);
        tree_add(ret_paths, (struct tree_entry){.key = bytes_str(path)});
    }
    (void)tree_sort(given);
    (void)tree_sort(defaults);
}

void site_values_edit(struct site *s, const struct shaped *edits)
{
    _cleanup_tree_ struct tree paths = {0};

    take_edits(&edits->values, &s->values, &s->defaults.values, &paths);
    take_edits(&edits->shapes, &s->shapes, &s->defaults.shapes, &paths);
    (void)tree_sort(&paths);
    for (size_t i = 0; i < paths.n; i++) {
        write_file(s, (const char *)paths.entries[i].key.data);
    }
    (void)tree_sort(&s->files);
}

struct bytes shapes_list_around(const struct tree *shapes, struct bytes key)
{
    for (size_t end = 1; end < key.len; end++) {
        if (key.data[end] == '/' && shape_is_list(shapes_find(shapes, bytes_make(key.data, end)))) {
            return bytes_make(key.data, end);
        }
    }
    return (struct bytes){0};
}
