/* Follows the symbolic links of a path, and lets the caller refuse links of strangers. */
#ifndef DECREE_AGENT_PATH_FOLLOW_H
#define DECREE_AGENT_PATH_FOLLOW_H

#include <sys/stat.h>

#include "err.h"

/* Judges a component of a path. path ends with it; dir is the directory around it; st describes the
 * component itself, which may be a link. Returns 0, or -errno with a text. */
typedef int (*path_check)(
    const char *path, const struct stat *dir, const struct stat *st, struct err *reterr);

/* Goes through an absolute path from the root directory, as the kernel does, and calls check for
 * each component, also on the way that a link leads. The first `known` bytes of path were checked
 * before: 0, or the length of a directory's path. Returns 0 with the path without links, the
 * caller's. */
int path_follow(const char *path, size_t known, path_check check, char **ret, struct err *reterr);

#endif
