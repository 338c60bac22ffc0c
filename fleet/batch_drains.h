/* An apply must not take the last working host of a service out of the balancers. This module tells
 * each host of a batch whether it may leave them (drain_order.h). For example, if web1 is called
 * while web2 is down, and there is no third host, web1 gets DRAIN_STAYS.
 *
 * Another host counts as serving if the service worked there when the apply began, or has passed
 * there since. It does not count while it changes its files, after it has left the apply, or if it
 * stays down after a failure. If all serving hosts were drained in the previous batch, the order is
 * DRAIN_LEAVES_LATER. */
#ifndef DECREE_FLEET_BATCH_DRAINS_H
#define DECREE_FLEET_BATCH_DRAINS_H

#include "apply_host.h"

/* Sets `drain` in the call of each host of the batch. The hosts must be in TURN_CALLED or
 * TURN_RETURNING already, so that they do not count as serving. */
void batch_drains_order(struct host_table all, struct host_list batch);
/* Returns whether h is the only host on which this GROUP/SERVICE works. Use it before the apply
 * calls its first host. */
bool batch_drains_is_last(struct host_table all, const struct apply_host *h, const char *service);

#endif
