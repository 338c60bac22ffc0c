/* A service that has left the directory goes on until --prune. It becomes part of the new version,
 * so that each version is complete. */
#include <fnmatch.h>

#include "replace.h"
#include "site.h"
#include "v3.h"

static void keep_templates(
    struct tree *ret, const struct site *s, const struct site *last, const char *group)
{
    _cleanup_free_ char *prefix = xasprintf("%s/templates/", group);

    for (size_t i = 0; i < last->files.n; i++) {
        const struct tree_entry *e = &last->files.entries[i];

        if (bytes_starts_with(e->key, bytes_str(prefix)) && tree_find(&s->files, e->key) == NULL) {
            tree_add(ret, *e);
        }
    }
}

static void keep_values(
    struct tree *ret, const struct site *s, const struct site *last, const char *scope)
{
    _cleanup_free_ char *pattern = text_replace(scope, SITE_HOST_WORD, "*");

    for (size_t i = 0; i < last->values.n; i++) {
        const struct tree_entry *e = &last->values.entries[i];

        if (tree_find(&s->values, e->key) == NULL &&
            fnmatch(pattern, (const char *)layered_key_parse(e->key).setting.data,
                FNM_LEADING_DIR | FNM_NOESCAPE) == 0) {
            tree_add(ret, *e);
        }
    }
}

int site_keep_services(
    struct site *s, const struct site *last, json_t *ret_kept, struct err *reterr)
{
    _cleanup_tree_ struct tree files = {0}, values = {0};
    const char *service;
    const json_t *keys;

    for (size_t i = 0; i < last->n_groups; i++) {
        const struct site_group *g = &last->groups[i];
        size_t n_before = files.n;

        json_object_foreach(g->keys, service, keys)
        {
            _cleanup_free_ char *path = xasprintf("%s/conf.d/%s.conf", g->name, service);
            const struct tree_entry *file = tree_find(&last->files, bytes_str(path));

            if (file != NULL && tree_find(&s->files, file->key) == NULL) {
                json_array_append_new(ret_kept, json_sprintf("%s/%s", g->name, service));
                tree_add(&files, *file);
                v3_for_each (key, keys) {
                    keep_values(&values, s, last, json_string_value(key));
                }
            }
        }
        if (files.n > n_before) {
            keep_templates(&files, s, last, g->name);
        }
    }
    for (size_t i = 0; i < files.n; i++) {
        tree_add(&s->files, files.entries[i]);
    }
    site_values_edit(s, &values);
    return files.n > 0 ? site_parse(s, reterr) : 0;
}
