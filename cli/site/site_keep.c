/* A service that has left the directory goes on until --prune. It becomes part of the new version,
 * so that each version is complete. */

#include "replace.h"
#include "scope.h"
#include "set_names.h"
#include "shape.h"
#include "site.h"
#include "v3.h"

enum { WARNINGS_MAX = 20 };

struct keeping {
    const struct site *s, *last;
    struct texts pruned;
    struct tree files;
    struct shaped kept;
};

static void keeping_deinit(struct keeping *k)
{
    tree_deinit(&k->files);
    shaped_deinit(&k->kept);
}

/* The copy of a host lies where the shared file does. */
static bool lies_in(const char *path, const struct tree_entry *file)
{
    _cleanup_free_ char *shared = site_shared_path((const char *)file->key.data);

    return scope_covers(bytes_str(path), shared != NULL ? bytes_str(shared) : file->key);
}

/* Keeps the files of a directory that the new site lacks. is_whole: only if it lacks them all. */
static void keep_files(struct keeping *k, const char *path, bool is_whole)
{
    const struct tree *now = &k->s->files, *last = &k->last->files;

    for (size_t i = 0; i < now->n && is_whole; i++) {
        if (lies_in(path, &now->entries[i])) {
            return;
        }
    }
    for (size_t i = 0; i < last->n; i++) {
        if (lies_in(path, &last->entries[i]) && tree_find(now, last->entries[i].key) == NULL) {
            tree_add(&k->files, last->entries[i]);
        }
    }
}

/* A default does not take the place of a value that the service has had. */
static bool replaces(const struct tree_entry *now, const struct tree_entry *last)
{
    return now != NULL && (!site_is_default(now) || site_is_default(last));
}

/* A list is a single value: where the new site has it, no old item comes back. */
static bool is_replaced(const struct site *s, const struct tree_entry *last)
{
    if (replaces(tree_find(&s->values, last->key), last) ||
        replaces(tree_find(&s->shapes, last->key), last)) {
        return true;
    }
    return replaces(tree_find(&s->shapes, shapes_list_around(&s->shapes, last->key)), last);
}

static void keep_entries(
    const struct keeping *k, const struct tree *last, const char *scope, struct tree *ret)
{
    for (const struct tree_entry *e = last->entries; e < last->entries + last->n; e++) {
        if (site_scope_covers(scope, e->key) && !is_replaced(k->s, e)) {
            tree_add(ret, *e);
        }
    }
}

static void keep_group(struct keeping *k, const struct site_group *g, json_t *ret_kept)
{
    _cleanup_free_ char *templates = xasprintf("%s/templates", g->name);
    const size_t n_before = k->files.n;
    const char *service;
    const json_t *keys;

    json_object_foreach(g->keys, service, keys)
    {
        _cleanup_free_ char *path = xasprintf("%s/conf.d/%s.conf", g->name, service);
        const struct tree_entry *file = tree_find(&k->last->files, bytes_str(path));
        _cleanup_free_ char *name = xasprintf("%s/%s", g->name, service);
        json_auto_t *sources = json_array();

        if (file == NULL || tree_find(&k->s->files, file->key) != NULL ||
            texts_have(k->pruned, name)) {
            continue;
        }
        json_array_append_new(ret_kept, json_string(name));
        tree_add(&k->files, *file);
        site_list_sources(file, sources);
        v3_for_each (source, sources) {
            _cleanup_free_ char *top = xstrdup(json_string_value(source));
            char *name_of_set = strstr(top, SERVICE_SET_NAME);

            if (name_of_set != NULL) { /* it may mean each file below its directory */
                *name_of_set = '\0';
                *strrchr(top, '/') = '\0';
            }
            keep_files(k, top, true);
        }
        v3_for_each (key, keys) {
            keep_entries(k, &k->last->values, json_string_value(key), &k->kept.values);
            keep_entries(k, &k->last->shapes, json_string_value(key), &k->kept.shapes);
        }
    }
    if (k->files.n > n_before) {
        keep_files(k, templates, false);
    }
}

/* Somebody may have deleted these values to take them off the hosts. */
static void name_read_values(const struct keeping *k, const json_t *kept, struct diagnostics *out)
{
    size_t n = 0;

    for (const struct tree_entry *e = k->kept.values.entries;
        e < k->kept.values.entries + k->kept.values.n && n < WARNINGS_MAX; e++) {
        for (const struct site_group *g = k->s->groups; g < k->s->groups + k->s->n_groups; g++) {
            const char *reader = site_group_reader(g, e->key);

            if (reader != NULL) {
                (void)diagnostics_add(out, AT_FILE(e->source),
                    "the deleted value %s stays, and %s/%s still gets it, because services "
                    "such "
                    "as %s have only left the directory; add --prune to remove them with their "
                    "values",
                    (const char *)e->key.data, g->name, reader,
                    json_string_value(json_array_get(kept, 0)));
                n++;
                break;
            }
        }
    }
}

int site_keep_services(struct site *s, const struct site *last, struct texts pruned,
    json_t *ret_kept, struct diagnostics *ret_warnings, struct err *reterr)
{
    _cleanup_(keeping_deinit) struct keeping k = {.s = s, .last = last, .pruned = pruned};

    for (size_t i = 0; i < last->n_groups; i++) {
        keep_group(&k, &last->groups[i], ret_kept);
    }
    (void)tree_sort(&k.kept.values);
    name_read_values(&k, ret_kept, ret_warnings);
    for (size_t i = 0; i < k.files.n; i++) {
        tree_add(&s->files, k.files.entries[i]);
    }
    site_values_edit(s, &k.kept);
    return k.files.n > 0 ? site_parse(s, reterr) : 0;
}
