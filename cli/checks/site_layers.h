/* From which file of a site a host takes a value. A setting is a key without its layer. */
#ifndef DECREE_CLI_SITE_LAYERS_H
#define DECREE_CLI_SITE_LAYERS_H

#include "fleet_json.h"
#include "site.h"

/* Returns the value of a setting in a layer, or a list, a text or a null around it, which hides the
 * lower layers too. NULL if the search goes on. top: SITE_HOST_VALUES or SITE_GROUP_VALUES. */
const struct tree_entry *site_layer_find(
    const struct site *s, const char *top, const char *name, struct bytes setting);
/* The same for the first layer of a host with a result. */
const struct tree_entry *site_layers_winner(
    const struct site *s, const char *host, struct texts groups, struct bytes setting);
/* Whether the keys of a service of these groups cover the setting. */
bool site_layers_is_read(const struct site *s, struct texts groups, struct bytes setting);

#endif
