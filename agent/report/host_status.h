/* Gathers the status of all services into the record of this host. */
#ifndef DECREE_AGENT_HOST_STATUS_H
#define DECREE_AGENT_HOST_STATUS_H

#include "service_set.h"

/* How far the host is with the orders of its operators. */
struct host_orders_status {
    struct operator_hold pause;
    bool is_pausing;
    struct reboot_state reboot;
};

/* Returns the text for a host with this name, the caller's. */
char *host_status_describe(
    const struct service_set *set, const struct host_orders_status *orders, const char *host);

#endif
