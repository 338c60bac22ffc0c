/* Joins two edits of a text, line by line. */
#ifndef DECREE_CLI_LINE_MERGE_H
#define DECREE_CLI_LINE_MERGE_H

#include "buf.h"

/* Appends `base` with the changes of both edits. Returns false for a conflict, and then the line of
 * `base` at which it begins. No text may be NULL. */
bool line_merge(
    struct bytes base, const struct bytes edits[2], struct strbuf *out, size_t *ret_line);

#endif
