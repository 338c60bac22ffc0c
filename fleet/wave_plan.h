/* Divides the hosts after the canaries into numbered waves, by `waves` and `spread` of site.conf.
 * Within a wave, waves.h keeps the `order` and the pace of `rollout`. */
#ifndef DECREE_FLEET_WAVE_PLAN_H
#define DECREE_FLEET_WAVE_PLAN_H

#include "apply_host.h"
#include "wave_rules.h"

/* After the canaries: gives each waiting host its wave_number. Returns the number of waves. */
unsigned wave_plan_make(struct host_table all, const struct wave_rules *rules);

#endif
