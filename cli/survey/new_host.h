/* Finds out how a new host with the program's packages would differ from this machine, beyond the
 * adopted files. Blocks. */
#ifndef DECREE_CLI_NEW_HOST_H
#define DECREE_CLI_NEW_HOST_H

#include "originals.h"

/* Fills ret with the paths below the top that the packages install or enable, and that somebody has
 * removed here. */
void new_host_find_removed(struct originals *o, struct tree *ret);
/* Fills ret with the paths outside the top that the files or the unit name, and that no package
 * brings as they are here. Each value describes its path. unit may be NULL. */
void new_host_find_lacking(struct originals *o, const char *unit, struct tree *ret);

#endif
