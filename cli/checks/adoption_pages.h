/* Chooses the URLs for the `verify` of an adopted proxy, by asking its servers at this host. */
#ifndef DECREE_CLI_ADOPTION_PAGES_H
#define DECREE_CLI_ADOPTION_PAGES_H

#include "proxy_servers.h"

struct adoption_pages {
    struct str_list urls;
    struct str_list omitted; /* a sentence for each server without a URL */
};

/* Blocks. */
struct adoption_pages adoption_pages_choose(const struct proxy_servers *servers);
void adoption_pages_deinit(struct adoption_pages *p);

#endif
