/* The set of keys gives each key a position, and the list of the key has the same position. */
#include "name_map.h"

#include <stdlib.h>

#include "buf.h"

enum { NAMES_BYTES_MAX = 30 }; /* a shortened list must fit into a cell of a table */

void name_map_add(struct name_map *map, const char *key, const char *name)
{
    size_t n_lists = map->keys.n;
    const size_t position = name_set_add(&map->keys, key);
    struct str_list *list;

    if (position == n_lists) {
        LIST_ADD(map->lists, n_lists) = (struct str_list){0};
    }
    list = &map->lists[position];
    LIST_ADD(list->items, list->n) = xstrdup(name);
}

const struct str_list *name_map_find(const struct name_map *map, const char *key)
{
    size_t position;

    return name_set_find(&map->keys, key, &position) ? &map->lists[position] : NULL;
}

void name_map_deinit(struct name_map *map)
{
    for (size_t i = 0; i < map->keys.n; i++) {
        str_list_deinit(&map->lists[i]);
    }
    free(TAKE_PTR(map->lists));
    name_set_deinit(&map->keys);
}

char *names_shorten(const char *const *names, size_t n)
{
    struct strbuf text = {0};
    size_t i = 0;

    for (; i < n && i < NAMES_SHOWN_MAX; i++) {
        /* The last name gets more room, because "and 1 more" would be no shorter. */
        const size_t room = i == n - 1 ? NAMES_BYTES_MAX : NAMES_BYTES_MAX / 2;

        if (text.len >= room) {
            break;
        }
        strbuf_printf(&text, "%s%s", i > 0 ? ", " : "", names[i]);
    }
    if (i < n) {
        strbuf_printf(&text, " and %zu more", n - i);
    }
    return strbuf_take_cstr(&text);
}
