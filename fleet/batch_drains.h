/* An apply must not take the last working host of a service out of the balancers. This module
 * tells each host of a batch whether it may leave them (drain_order.h). For example, if web1 is
 * called while web2 is down, and there is no third host, web1 gets DRAIN_STAYS. */
#ifndef DECREE_FLEET_BATCH_DRAINS_H
#define DECREE_FLEET_BATCH_DRAINS_H

#include "apply_host.h"

/* Sets `drain` in the call of each host of the batch. Call it after the batch is called, or
 * called off. */
void batch_drains_order(struct host_table all, struct host_list batch);
/* Returns whether h is the only host on which this GROUP/SERVICE works. Call it before the first
 * call. */
bool batch_drains_is_last(struct host_table all, const struct apply_host *h, const char *service);

#endif
