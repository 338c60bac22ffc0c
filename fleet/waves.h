/* Even within a wave, not all hosts may restart at once. This module chooses the batches of
 * hosts that are called, or rolled back, together. For example, a wave of five hosts with a pace
 * of 2 goes in batches of 2, 2 and 1. The choosing functions append their hosts to a list, and
 * change nothing else. */
#ifndef DECREE_FLEET_WAVES_H
#define DECREE_FLEET_WAVES_H

#include "apply_host.h"

/* Returns whether the host has a changed service that restarts its program or has a pace. A host
 * on which no changed service works is never paced. */
bool wave_is_paced(const struct apply_host *h);
/* Returns whether the host is changed, and still waits for its call. */
bool wave_awaits(const struct apply_host *h);
/* Compares two hosts as strcmp does: by the group `first` and by `order`. Among equals, a host
 * that has failed in the last apply goes first. */
int wave_compare_waiting(const struct apply_host *a, const struct apply_host *b);

/* Chooses the next batch to call: the waiting hosts that come first by wave_number and then by
 * wave_compare_waiting. So the hosts that failed in the last apply form batches of their own. A
 * batch has no more hosts of a service than its pace allows, but at least one. A host on which no
 * changed service works does not count against the pace. */
void wave_choose(struct host_table all, struct host_list *ret);
/* Chooses the next batch to roll back. Witnesses, and hosts in the middle of their work, go at
 * once. The hosts that have passed go by their `order`. Within an `order`, hosts without a pace go
 * together, and paced hosts go in the batches in which they were called, the earliest first. */
void wave_choose_back(struct host_table all, struct host_list *ret);

#endif
