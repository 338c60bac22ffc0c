/* The lines of a host that differ between two sites, as the command renders them. */
#ifndef DECREE_CLI_SITE_PREVIEW_H
#define DECREE_CLI_SITE_PREVIEW_H

#include "host_facts.h"
#include "site.h"

/* All borrowed. */
struct site_preview {
    const struct site *before, *after;
    struct bytes marks;        /* of the store */
    const struct tree *roster; /* site_derived.h */
    struct host_facts host;
    const struct str_list *dests; /* the wanted files */
};

/* Appends a masked unified diff. It leaves out each service that does not render without the host.
 */
void site_preview_diff(const struct site_preview *x, struct strbuf *out);

#endif
