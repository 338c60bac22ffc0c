/* A set of strings that keeps the order in which they were added. Output that follows this order is
 * the same in each run. Unlike str_list_put, adding and finding take constant time, so a set can
 * have a name for each host of a large fleet.
 *
 *     _cleanup_name_set_ struct name_set hosts = {0};
 *
 *     name_set_add(&hosts, "web2");
 *     name_set_add(&hosts, "web1");
 *     name_set_add(&hosts, "web2");
 *
 * Now hosts.n is 2, hosts.items[0] is "web2", and hosts.items[1] is "web1". A name never changes
 * its position, so an array beside the set can hold a value for each name. */
#ifndef DECREE_BASE_NAME_SET_H
#define DECREE_BASE_NAME_SET_H

#include "hmap.h"

/* Begin with {0}. Callers may read `items` and `n`, and change neither. */
struct name_set {
    const char **items; /* owned; each string keeps its address until name_set_deinit */
    size_t n;
    struct hmap index; /* private */
};

/* Adds a copy of the name, unless the set has it already. Returns the position of the name in
 * `items`. */
size_t name_set_add(struct name_set *set, const char *name);
/* Returns whether the set has the name. If so, *ret_position is its position in `items`. */
bool name_set_find(const struct name_set *set, const char *name, size_t *ret_position);
bool name_set_has(const struct name_set *set, const char *name);
/* Frees all names, and leaves an empty set that can be used again. */
void name_set_deinit(struct name_set *set);
#define _cleanup_name_set_ _cleanup_(name_set_deinit)

#endif
