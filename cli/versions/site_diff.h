/* Shows how two sites differ. Each function appends rows with "action" to an array, for -o json,
 * and lines for people to `text`. Secret values appear in neither. */
#ifndef DECREE_CLI_SITE_DIFF_H
#define DECREE_CLI_SITE_DIFF_H

#include "fleet_json.h"
#include "site_difference.h"

/* All files but those of values. A row has "path". */
/* is_brief: of a new service, only its commands and its files. */
void site_diff_files(const struct site *before, const struct site *after, bool is_brief,
    json_t *rows, struct strbuf *text);
/* A row has "key", escaped as for a terminal. action NULL: add, change or delete. */
void site_diff_value(
    struct key_change k, const char *action, struct bytes marks, json_t *rows, struct strbuf *text);

/* For a signer, with the whole text of new files and of long values. The row of a file or value has
 * "hidden" if new text is not shown. */
void site_diff_whole(const struct site_difference *all, json_t *rows, struct strbuf *text);

/* Adds "ACTION NAME" for each row that changes something, until the list has n_max texts. Returns
 * the number of such rows. */
size_t site_diff_summarize(const json_t *rows, size_t n_max, struct arena *a, struct texts *list);

/* Appends the kept text of an apply, without the values that have become secrets since. */
void site_diff_mask(struct bytes diff, struct bytes marks, struct strbuf *out);

/* Appends the changed lines, each after a line break and indented. */
void site_diff_lines(struct bytes before, struct bytes after, struct strbuf *text);

#endif
