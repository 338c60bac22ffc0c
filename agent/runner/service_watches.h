/* Watches the host for all services of a set, and tells their runners of ended setups, crashed
 * units and changed files. */
#ifndef DECREE_AGENT_SERVICE_WATCHES_H
#define DECREE_AGENT_SERVICE_WATCHES_H

#include "service_set.h"

/* service_set_deinit ends the watches. */
void service_watches_start(struct service_set *set);
void service_watches_add_units(const struct service_set *set, const struct service *s);
/* data: the struct service_entry with this dest. */
void service_watches_add_file(void *data, const char *dest);

#endif
