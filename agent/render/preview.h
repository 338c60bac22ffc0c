/* Prints rendered files instead of writing them. */
#ifndef DECREE_AGENT_PREVIEW_H
#define DECREE_AGENT_PREVIEW_H

#include "service_render.h"

enum { PREVIEW_SAME = 0, PREVIEW_CHANGES = 1, PREVIEW_FAILED = 2 };

/* Prints the files to standard output: whole, or with `diffs` as `diff -u` does. Errors go to
 * standard error. Returns PREVIEW_CHANGES when a file would change in bytes, owner or mode. */
int preview_show(const struct rendered *r, bool diffs);
/* As consul-template's -dry: "> DEST" and the contents of each file that would change. */
int preview_show_dry(const struct rendered *r);

#endif
