/* A plan should fit on a screen, so it prints a diff without its labels, with a single line around
 * each change, and only up to a limit. The input is the hunks of `diff -u`. */
#ifndef DECREE_CLI_SHORT_DIFF_H
#define DECREE_CLI_SHORT_DIFF_H

#include "buf.h"
#include "name_set.h"

struct line_counts {
    int64_t n_added, n_removed;
    bool is_partial; /* some file has lines that nobody has counted */
};

/* Appends a line break and an indent before each line. `command` shows the lines beyond the limit.
 * Returns the number of lines within the limit. */
size_t short_diff_append(struct bytes hunks, size_t limit, const char *command, struct strbuf *out);
/* Returns the lines of the indented diffs in `printed`. The caller frees the set. */
struct name_set short_diff_lines_of(struct bytes printed);
/* Returns whether such a set has each changed line already. */
bool short_diff_is_within(struct bytes hunks, const struct name_set *printed_lines);
/* Adds to the counts. */
void short_diff_count(struct bytes hunks, struct line_counts *counts);

#endif
