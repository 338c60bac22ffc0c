/* Gathers the status of all services into the record of this host. */
#ifndef DECREE_AGENT_HOST_STATUS_H
#define DECREE_AGENT_HOST_STATUS_H

#include "host_pause.h"
#include "service_set.h"

/* Returns the text for a host with this name, the caller's. */
char *host_status_describe(
    const struct service_set *set, const struct host_pause *pause, const char *host);

#endif
