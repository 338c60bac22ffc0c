/* The rule of `value` (templates/function_value.c), for a single setting: maps merge, and anything
 * else ends the search. */
#include "site_layers.h"

#include "shape.h"

static bool ends_search(const struct tree_entry *shape)
{
    return shape != NULL && (shape_is_list(shape_of(shape)) || shape_of(shape).kind == SHAPE_NULL);
}

const struct tree_entry *site_layer_find(
    const struct site *s, const char *top, const char *name, struct bytes setting)
{
    _cleanup_free_ char *key =
        xasprintf("%s%s%.*s", top, name, (int)setting.len, (const char *)setting.data);

    for (size_t len = strlen(key); len > strlen(top) + strlen(name); len--) {
        const struct bytes above = bytes_make(key, len);

        if (key[len] != '/' && key[len] != '\0') {
            continue;
        }
        if (tree_find(&s->values, above) != NULL) {
            return tree_find(&s->values, above);
        }
        if (ends_search(tree_find(&s->shapes, above))) {
            return tree_find(&s->shapes, above);
        }
    }
    return NULL;
}

const struct tree_entry *site_layers_winner(
    const struct site *s, const char *host, struct texts groups, struct bytes setting)
{
    const struct tree_entry *found = site_layer_find(s, SITE_HOST_VALUES, host, setting);

    for (size_t i = 0; i < groups.n && found == NULL; i++) {
        found = site_layer_find(s, SITE_GROUP_VALUES, groups.items[i], setting);
    }
    return found != NULL ? found : site_layer_find(s, "", "", setting);
}

bool site_layers_is_read(const struct site *s, struct texts groups, struct bytes setting)
{
    for (size_t i = 0; i < groups.n; i++) {
        const struct site_group *g = site_find_group(s, groups.items[i]);

        if (g != NULL && site_group_reader(g, setting) != NULL) {
            return true;
        }
    }
    return false;
}
