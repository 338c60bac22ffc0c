/* Names the copies hiding the change of a shared file. */
#ifndef DECREE_CLI_HIDDEN_CHANGES_H
#define DECREE_CLI_HIDDEN_CHANGES_H

#include "site.h"

/* Appends a line for each copy or section that hides a changed file, and adds "hidden_by" to the
 * file's row. rows may be NULL. */
void hidden_changes_name(
    const struct site *before, const struct site *after, json_t *rows, struct strbuf *text);

#endif
