/* A plain section gets the first part of each path in its template (key_inference.h). All else is
 * exact, since `keys` is also the permission of the hosts:
 *
 *  - the paths in the template of a set, or of a section with a condition
 *  - the paths in each value with !template that the section reads, and so on */
#include "section_keys.h"

#include "key_inference.h"
#include "scope.h"
#include "services_config.h"
#include "shape.h"

bool section_takes_keys(const struct service_file *f)
{
    return f->kind == FILE_TEMPLATE || f->each != NULL || f->when != NULL;
}

/* The values of another group with services rarely reach these hosts. */
static bool reaches_section(const struct site_section *x, struct bytes key)
{
    const struct layered_key k = layered_key_parse(key);
    _cleanup_free_ char *own =
        xasprintf(SITE_GROUP_VALUES "%s%s", x->service->group, (const char *)k.setting.data);
    _cleanup_free_ char *name =
        k.group.len > 0 ? xstrndup((const char *)k.group.data, k.group.len) : NULL;
    const struct site_group *g = name != NULL ? site_find_group(x->site, name) : NULL;

    if (shapes_find(&x->site->shapes, key).kind != SHAPE_TEMPLATE) { /* a hidden default */
        return false;
    }
    if (k.setting.len == key.len) {
        return tree_find(&x->site->values, bytes_str(own)) == NULL;
    }
    return g == NULL || strcmp(name, x->service->group) == 0 ||
        g->config->n + g->config->n_faults == 0;
}

static bool covers_secret(struct bytes marks, const char *path)
{
    for (struct bytes rest = marks; rest.len > 0;) {
        const struct bytes mark = layered_key_parse(bytes_cut(&rest, '\n')).setting;

        if (mark.len > 0 && scope_covers(bytes_str(path), mark)) {
            return true;
        }
    }
    return secret_is_marked(marks, bytes_str(path));
}

/* The value of a host or of another group may never reach this group, so it grants no secret. */
static void add_paths_of(
    const struct site_section *x, const struct site_reference *r, struct str_list *paths)
{
    const struct layered_key k = layered_key_parse(bytes_str(r->key));
    const bool is_certain =
        k.host.len == 0 && (k.group.len == 0 || bytes_is(k.group, x->service->group));
    _cleanup_str_list_ struct str_list spelled = {0};

    key_inference_add_paths(r->template, &spelled);
    for (size_t i = 0; i < spelled.n; i++) {
        if (is_certain || !covers_secret(x->marks, spelled.items[i])) {
            str_list_put(paths, spelled.items[i]);
        }
    }
}

/* The paths lack the prefix, as do the paths in a value. The list grows during the loop. */
static void follow_references(
    const struct site_section *x, const char *prefix, struct str_list *paths)
{
    for (size_t i = 0; i < paths->n; i++) {
        _cleanup_free_ char *path = xasprintf("%s%s", prefix, paths->items[i]);

        for (size_t k = 0; k < x->site->n_references; k++) {
            const struct site_reference *r = &x->site->references[k];
            const struct bytes key = bytes_str(r->key), setting = layered_key_parse(key).setting;
            const bool is_read =
                scope_covers(bytes_str(path), setting) || scope_covers(setting, bytes_str(path));

            if (is_read && reaches_section(x, key)) {
                add_paths_of(x, r, paths);
            }
        }
    }
}

/* A read above the keys finds only the keys that the file may see, and sites rely on that. */
static bool is_outside(char *const *scopes, size_t n, const char *path)
{
    for (size_t i = 0; i < n; i++) {
        if (scope_covers(bytes_str(scopes[i]), bytes_str(path)) ||
            scope_covers(bytes_str(path), bytes_str(scopes[i]))) {
            return false;
        }
    }
    return true;
}

static void add_missing(
    const struct site_section *x, const struct str_list *paths, struct str_list *keys)
{
    const struct service_file *f = x->file;

    for (size_t i = 0; i < paths->n; i++) {
        _cleanup_free_ char *path = xasprintf("%s%s", f->prefix, paths->items[i]);
        const bool is_inferred =
            scopes_cover((char *const *)keys->items, keys->n, bytes_str(paths->items[i]));

        if (!is_inferred && is_outside(f->scopes, f->n_scopes, path)) {
            str_list_put(keys, paths->items[i]);
        }
    }
}

/* The condition and the URLs of a service see the keys of all its files. */
static void add_keys_of_service(const struct site_section *x, struct str_list *keys)
{
    const struct service *s = x->service;
    _cleanup_str_list_ struct str_list paths = {0}, missing = {0};
    size_t n_named;

    str_list_put_all(&paths, &s->verify.keys);
    if (s->when != NULL) {
        str_list_put(&paths, s->when);
    }
    n_named = paths.n;
    follow_references(x, "", &paths);
    for (size_t i = n_named; i < paths.n; i++) {
        if (is_outside(s->parts.fixed.scopes, s->parts.fixed.n, paths.items[i])) {
            str_list_put(&missing, paths.items[i]);
        }
    }
    add_missing(x, &missing, keys);
}

static void note_need(void *reads_keys, enum template_need need, const char *name _unused_)
{
    *(bool *)reads_keys = *(bool *)reads_keys || need == TEMPLATE_NEEDS_KEYS;
}

/* Then only the author can name its keys, and the error says so. */
static bool computes_paths(const struct service_file *f, const struct str_list *inferred)
{
    bool reads_keys = false;

    template_each_need(f->template, note_need, &reads_keys);
    return reads_keys && f->n_scopes == 0 && inferred->n == 0;
}

struct str_list section_keys_infer(const struct site_section *x)
{
    const struct service_file *f = x->file;
    struct str_list keys = key_inference_list(f, x->marks);
    _cleanup_str_list_ struct str_list spelled = {0}, reached = {0};

    if (f->finds_keys || !section_takes_keys(f) || computes_paths(f, &keys)) {
        return keys;
    }
    key_inference_add_paths(f->template, &spelled);
    key_inference_add_rendered_paths(f->template, &reached);
    if (f->reads_shapes && f->each != NULL) {
        str_list_put(&reached, f->each + strlen(f->prefix));
    }
    if (f->when != NULL) {
        str_list_put(&reached, f->when);
    }
    if (f->instances != NULL) {
        str_list_put(&reached, f->instances);
    }
    follow_references(x, f->prefix, &reached);
    add_missing(x, &spelled, &keys);
    add_missing(x, &reached, &keys);
    if (x->serves_service && f->prefix[0] == '\0') {
        add_keys_of_service(x, &keys);
    }
    return keys;
}
