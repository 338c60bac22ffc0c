/* The health URL of a drained host answers 503 on purpose. A `verify` with this URL would therefore
 * fail each change. This finds such a `verify` where the site itself gives nginx the health URL. */
#ifndef DECREE_CLI_DRAINED_URLS_H
#define DECREE_CLI_DRAINED_URLS_H

#include "service_render.h"
#include "site.h"

/* r has files of a service of this group. Appends a line for each mistake. */
void drained_urls_find(
    const struct site_group *g, const struct rendered *r, struct diagnostics *out);

#endif
