/* A map from a string to a list of names. Commands use it to print a message once, with all hosts
 * that it concerns. The keys, and the names of each key, keep the order in which they were added.
 *
 *     _cleanup_name_map_ struct name_map hosts = {0};
 *
 *     name_map_add(&hosts, "disk full", "web2");
 *     name_map_add(&hosts, "timeout", "db1");
 *     name_map_add(&hosts, "disk full", "web1");
 *
 * Now hosts.keys.items[0] is "disk full", and hosts.lists[0] has "web2" and "web1". */
#ifndef DECREE_BASE_NAME_MAP_H
#define DECREE_BASE_NAME_MAP_H

#include "name_set.h"
#include "str_list.h"

/* Begin with {0}. Callers may read both members, and change neither. */
struct name_map {
    struct name_set keys;
    struct str_list *lists; /* owned; lists[i] belongs to keys.items[i], and is never empty */
};

/* Appends a copy of the name to the list of the key, even if the list has this name already. */
void name_map_add(struct name_map *map, const char *key, const char *name);
/* Returns the list of the key, which is valid until the map changes; NULL for an unknown key. */
const struct str_list *name_map_find(const struct name_map *map, const char *key);
/* Frees all keys and names, and leaves an empty map that can be used again. */
void name_map_deinit(struct name_map *map);
#define _cleanup_name_map_ _cleanup_(name_map_deinit)

enum { NAMES_SHOWN_MAX = 16 };

/* Shortens a list of n names for a message: "web1, web2", or "web1, web2 and 48 more". It reads
 * only the first NAMES_SHOWN_MAX names. The caller frees the result. */
char *names_shorten(const char *const *names, size_t n);

#endif
