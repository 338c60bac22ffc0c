/* The clean form of a key or a path, as Go's path.Clean gives it. */
#ifndef DECREE_BASE_PATH_CLEAN_H
#define DECREE_BASE_PATH_CLEAN_H

#include "buf.h"

/* Appends the shortest equal path: without empty parts and ".", without ".." where possible, "."
 * when nothing is left. out must be empty. */
void path_clean(struct strbuf *out, struct bytes path);

#endif
