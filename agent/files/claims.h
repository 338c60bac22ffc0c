/* Which service makes which file of this host. Symbolic links and mounts give a directory several
 * paths, so a file is known by its directory's device and inode, and by its name. */
#ifndef DECREE_AGENT_CLAIMS_H
#define DECREE_AGENT_CLAIMS_H

#include <sys/types.h>

#include "hmap.h"

struct claim {
    struct hmap_node node;
    bool has_dir; /* false: the directory is missing, and the path alone counts */
    dev_t dev;
    ino_t ino;
    char *path;    /* owned */
    char *service; /* owned */
};

struct claims {
    struct hmap all;
    bool is_elsewhere; /* the files belong to another machine: their paths alone count */
};

/* Returns the claim of the file at path, or NULL. */
const struct claim *claims_find(const struct claims *c, const char *path);
/* The service makes the file at path, which has no claim yet. */
void claims_add(struct claims *c, const char *path, const char *service);
/* Returns the names with which the dest of a set would be a file that has a claim; the list and its
 * strings are the caller's. */
char **claims_find_names(const struct claims *c, const char *dest, size_t *ret_n);
void claims_deinit(struct claims *c);

#endif
