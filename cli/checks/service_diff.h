/* A changed `reload`, or a deleted `verify`, changes no rendered file. But its commands run as
 * root, so a reviewer must see it. */
#ifndef DECREE_CLI_SERVICE_DIFF_H
#define DECREE_CLI_SERVICE_DIFF_H

#include "site.h"

/* Appends {"action", "service", "diff"} for each service whose file differs, or that begins to read
 * a secret. */
void service_diff_add(const struct site *before, const struct site *after, json_t *rows);

#endif
