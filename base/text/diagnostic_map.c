/* Two diagnostics are equal here if a reader could not tell them apart. */
#include "diagnostic_map.h"

#include "alloc.h"

void diagnostic_map_add(struct diagnostic_map *map, const struct diagnostic *d, const char *name)
{
    _cleanup_free_ char *text = diagnostic_text(d);

    name_map_add(&map->names, text, name);
    if (map->distinct.n < map->names.keys.n) {
        (void)diagnostics_add_copy(&map->distinct, d);
    }
}

void diagnostic_map_list(
    const struct diagnostic_map *map, const char *before_names, struct diagnostics *out)
{
    for (size_t i = 0; i < map->distinct.n; i++) {
        const struct str_list *list = &map->names.lists[i];
        _cleanup_free_ char *names = names_shorten(list->items, list->n);
        _cleanup_free_ char *scope = xasprintf("%s%s", before_names, names);

        diagnostic_set(&diagnostics_add_copy(out, &map->distinct.all[i])->scope, scope);
    }
}

void diagnostic_map_deinit(struct diagnostic_map *map)
{
    diagnostics_deinit(&map->distinct);
    name_map_deinit(&map->names);
}
