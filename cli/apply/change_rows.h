/* The rows of a change set: lines for people, and the arrays of -o json. */
#ifndef DECREE_CLI_CHANGE_ROWS_H
#define DECREE_CLI_CHANGE_ROWS_H

#include "apply_result.h"
#include "value_origins.h"

/* Appends as much as the change set has decided. Prints nothing. */
void change_rows_add(const struct changeset *c, enum row_form form, struct apply_result *to);
/* Appends a sentence for each permission that the group needs. */
void change_rows_explain_grants(const struct role_change *change, struct strbuf *text);

#endif
