/* Finds the unit of systemd that reads a file or directory of this machine. Blocks. */
#ifndef DECREE_CLI_UNIT_SEARCH_H
#define DECREE_CLI_UNIT_SEARCH_H

#include "fleet_json.h"

struct found_unit {
    const char *name; /* in the arena; NULL if no unit fits, or several */
    bool is_active;
};

/* Searches the running daemons, and then the package of the path. */
struct found_unit unit_search(struct arena *a, const char *path);
/* Chooses among these names and patterns: the daemon that names the path, else the first active
 * unit, else the first installed unit. NULL if there is none. */
const char *unit_search_among(struct arena *a, const char *path, struct texts names);

struct unit_facts {
    bool is_enabled;
    const char *files; /* a text in the arena, with the paths of its definition and its options */
    const char *definition, *program; /* paths in the arena; each may be "" */
};

struct unit_facts unit_search_facts(struct arena *a, const char *name);

#endif
