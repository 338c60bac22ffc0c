/* Some events on the host concern a service although no key has changed: a setup ends, a unit
 * crashes, or somebody edits a file. This module watches for them once for the whole set, and
 * tells the runners.
 *
 * Example: an operator edits nginx.conf. When the edits have settled, the runner of nginx gets
 * EVENT_EDIT. */
#ifndef DECREE_AGENT_SERVICE_WATCHES_H
#define DECREE_AGENT_SERVICE_WATCHES_H

#include "service_set.h"

/* Starts the watches. service_set_deinit ends them. */
void service_watches_start(struct service_set *set);
/* Watches the units named in the commands of `s` for crashes. */
void service_watches_add_units(const struct service_set *set, const struct service *s);
/* Watches this file for edits. `data` is the struct service_entry that writes it. */
void service_watches_add_file(void *data, const char *dest);

#endif
