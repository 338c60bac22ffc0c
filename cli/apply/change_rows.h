/* Turns a change set into the rows that the user reads before the question, and into the arrays
 * of -o json, so that both agree. For example, a new permission gives the row "grant group web:
 * the permission to read /web/", and an item of "rights". */
#ifndef DECREE_CLI_CHANGE_ROWS_H
#define DECREE_CLI_CHANGE_ROWS_H

#include "apply_result.h"
#include "value_origins.h"

/* Appends the rows to `to`, as far as the change set has decided. It prints nothing. */
void change_rows_add(const struct changeset *c, enum row_form form, struct apply_result *to);
/* Appends a sentence for each permission that the group needs. */
void change_rows_explain_grants(const struct role_change *change, struct strbuf *text);

#endif
