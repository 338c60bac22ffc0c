/* The files that editors, patch, package managers and file managers leave in a directory. */
#ifndef DECREE_CLI_STRAY_FILES_H
#define DECREE_CLI_STRAY_FILES_H

#include "tree.h"

/* Does the name alone tell it, as "shop~" does? */
bool leftover_by_name(const char *path);
/* Has it an ending such as ".bak"? */
bool leftover_by_ending(const char *path);
/* Also "shop.bak", if the sorted tree has "shop". */
bool leftover_in_tree(const struct tree *t, const char *path);
/* The same for a file on the disk, and also ".git". */
bool leftover_on_disk(const char *path);

#endif
