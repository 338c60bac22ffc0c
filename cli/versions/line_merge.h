/* Joins two edits of a text, line by line. */
#ifndef DECREE_CLI_LINE_MERGE_H
#define DECREE_CLI_LINE_MERGE_H

#include "diff.h"

/* The changes from one text to another. It borrows both texts. */
struct line_edit {
    struct diff_change *all; /* owned */
    size_t n;
    size_t next; /* for a walk through the changes */
};

struct line_edit line_edit_make(struct bytes base, struct bytes edited);
void line_edit_deinit(struct line_edit *e);
#define _cleanup_line_edit_ _cleanup_(line_edit_deinit)

/* Appends `base` with the changes of both edits. Returns false for a conflict, and then the line of
 * `base` at which it begins. No text may be NULL. */
bool line_merge(
    struct bytes base, const struct bytes edits[2], struct strbuf *out, size_t *ret_line);

#endif
