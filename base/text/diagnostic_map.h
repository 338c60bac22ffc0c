/* Collects equal diagnostics, each with the names of the hosts that have it. So a command prints a
 * warning of 500 hosts once. */
#ifndef DECREE_BASE_DIAGNOSTIC_MAP_H
#define DECREE_BASE_DIAGNOSTIC_MAP_H

#include "diagnostic.h"
#include "name_map.h"

/* Begin with {}. Both members are private. */
struct diagnostic_map {
    struct diagnostics distinct;
    struct name_map names; /* in the same order */
};

void diagnostic_map_add(struct diagnostic_map *map, const struct diagnostic *d, const char *name);
/* Appends each distinct diagnostic. Its scope is `before_names`, such as "on ", and its names. */
void diagnostic_map_list(
    const struct diagnostic_map *map, const char *before_names, struct diagnostics *out);
void diagnostic_map_deinit(struct diagnostic_map *map);
#define _cleanup_diagnostic_map_ _cleanup_(diagnostic_map_deinit)

#endif
