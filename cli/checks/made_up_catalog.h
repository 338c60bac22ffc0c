/* A proxy's template often lists the instances of the catalog, which only a cluster knows. With an
 * empty catalog, a change within this loop would show no difference. So a diff assumes that each
 * host has the healthy instances that the `announce` lines of its services name. */
#ifndef DECREE_CLI_MADE_UP_CATALOG_H
#define DECREE_CLI_MADE_UP_CATALOG_H

#include "offline_site.h"

/* Adds the keys of the instances to o->keys. hosts is as in struct site_input; without it, each
 * group has a single made-up host. */
void made_up_catalog_add(struct offline *o, const json_t *hosts);

#endif
