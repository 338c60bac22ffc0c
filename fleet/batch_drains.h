/* Tells the hosts of a batch whether they may leave their balancers (drain_order.h). */
#ifndef DECREE_FLEET_BATCH_DRAINS_H
#define DECREE_FLEET_BATCH_DRAINS_H

#include "apply_host.h"

/* After the batch is called, or called off: sets `drain` in each of its calls. */
void batch_drains_order(struct host_table all, struct host_list batch);
/* Before the first call: whether h is the only host on which this GROUP/SERVICE works. */
bool batch_drains_is_last(struct host_table all, const struct apply_host *h, const char *service);

#endif
