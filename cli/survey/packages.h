/* Asks dpkg or rpm about the files of this machine. Blocks. */
#ifndef DECREE_CLI_PACKAGES_H
#define DECREE_CLI_PACKAGES_H

#include <jansson.h>

#include "bytes.h"
#include "str_list.h"

/* {PATH: the digest of the configuration file as its package ships it}, the caller's. */
json_t *packages_read_digests(void);
bool packages_ship(const json_t *digests, const char *path, struct bytes contents);
bool packages_ship_link(const char *path, struct bytes target);
/* Fills `listed` with {PATH: true} for each path of a package. */
void packages_find_paths(const struct str_list *paths, json_t *listed);
/* The configuration files below the directory that packages install. They may be missing. */
struct str_list packages_list_configuration(const char *directory);

struct package_clues {
    struct str_list patterns; /* names of packages, perhaps with a star */
    struct str_list files;    /* the unit, and the program that it starts */
    const char *path;         /* of the configuration; it counts only if the others find nothing */
};

/* A line of `setup` for these packages, as far as this machine has them. The caller's; or
 * NULL. */
char *packages_install_line(const struct package_clues *clues);
/* The names of the service units in the package that owns this path, or its nearest parent below
 * /etc. The list has no templates, and is empty for a directory of many programs. */
struct str_list packages_list_units(const char *path);

#endif
