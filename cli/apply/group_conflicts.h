/* If two groups of a host give different values for a key, the order of its groups decides, and
 * git does not show this order. So an apply warns about it. For example, web/values.yaml and
 * cache/values.yaml set different timeouts, and web1 is in both groups. */
#ifndef DECREE_CLI_GROUP_CONFLICTS_H
#define DECREE_CLI_GROUP_CONFLICTS_H

#include "changeset.h"

/* Appends a warning for each such key, up to 20. It names the files and the hosts, and never a
 * value. */
void group_conflicts_find(const struct changeset *c, struct diagnostics *out);

#endif
