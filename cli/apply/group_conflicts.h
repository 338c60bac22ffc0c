/* Finds the values on which two groups of a host disagree. */
#ifndef DECREE_CLI_GROUP_CONFLICTS_H
#define DECREE_CLI_GROUP_CONFLICTS_H

#include "changeset.h"

/* Appends a warning for each, which names no value. */
void group_conflicts_find(const struct changeset *c, struct strbuf *ret_lines);

#endif
