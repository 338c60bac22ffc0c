/* Relates a path on the servers to the services of a group. g may be NULL. */
#ifndef DECREE_CLI_SITE_OWNER_H
#define DECREE_CLI_SITE_OWNER_H

#include "site.h"

/* Both are owned, or NULL. */
struct site_owner {
    char *service;
    char *root; /* as in struct draft */
};

void site_owner_deinit(struct site_owner *o);
/* The service into which `decree adopt` fetches this path. */
struct site_owner site_owner_find(const struct site_group *g, const char *top, bool is_directory);
/* {DEST: any} for the files that the owner's adoption must leave out. The caller's. */
json_t *site_owner_list_others(const struct site_group *g, const struct site_owner *owner);
/* Whether a set of files, or a dest with the host's name, may have this path. host: "*" for any. */
bool site_dests_may_match(const json_t *dests, const char *host, const char *path);
/* The name of the service that may write this file on this host, or NULL. *ret_is_named: its
 * only_on names the host. */
const char *site_owner_on_host(
    const struct site_group *g, const char *dest, const char *host, bool *ret_is_named);

#endif
