/* A mount of a single file keeps the old file when a rename replaces it. So a container with such a
 * mount never sees a change. */
#ifndef DECREE_HOOKS_STALE_MOUNT_H
#define DECREE_HOOKS_STALE_MOUNT_H

#include <sys/types.h>

#include "str_list.h"

/* Returns one of the paths of which the process has a replaced file mounted, or NULL. */
const char *stale_mount_find(pid_t pid, const struct str_list *paths);

#endif
