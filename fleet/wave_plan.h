/* A fault that the canaries miss should not reach all hosts at once. This module divides the hosts
 * after the canaries into numbered waves, by `waves` and `spread` of site.conf. Each size is a
 * total for a group, with its canaries, and a wave stays within one zone. For example, 10 hosts
 * with one canary and `waves = 30%, 60%` give waves of 2, 3 and 4 hosts. Within a wave, waves.h
 * keeps the `order` and the pace of `rollout`.
 *
 * Each size adds at least one host, and the remaining hosts follow after the last size. The zone of
 * the canary goes first, then the other zones by name, and hosts without a zone last. No host gets
 * an earlier wave than a host with an earlier `order`. */
#ifndef DECREE_FLEET_WAVE_PLAN_H
#define DECREE_FLEET_WAVE_PLAN_H

#include "apply_host.h"
#include "wave_rules.h"

/* After the canaries: gives each waiting host its wave_number. Returns the number of waves. */
unsigned wave_plan_make(struct host_table all, const struct wave_rules *rules);

#endif
