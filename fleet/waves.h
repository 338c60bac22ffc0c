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
/* Returns whether a wave still has to call it. */
bool wave_awaits(const struct apply_host *h);
/* Compares two hosts as strcmp does: by the group `first` and by `order`. Among equals, a host
 * that has failed in the last apply goes first. */
int wave_compare_waiting(const struct apply_host *a, const struct apply_host *b);

/* The next batch has waiting hosts with the lowest wave_number and `order`, and no more hosts of
 * each service than its pace allows. */
void wave_choose(struct host_table all, struct host_list *ret);
/* The next hosts to roll back. Hosts in the middle of their work go at once. The other hosts keep
 * their `order`, and hosts with a pace also their batches. */
void wave_choose_back(struct host_table all, struct host_list *ret);

#endif
