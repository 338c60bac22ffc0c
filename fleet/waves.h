/* Which hosts are called together within a wave, and on the way back. Each function appends its
 * hosts to a list, and changes nothing else. */
#ifndef DECREE_FLEET_WAVES_H
#define DECREE_FLEET_WAVES_H

#include "apply_host.h"

/* Whether its reloads must not meet the reloads of all other hosts. */
bool wave_is_paced(const struct apply_host *h);
/* Whether a wave still has to call it. */
bool wave_awaits(const struct apply_host *h);
/* By `order`. Then the failed hosts of the last apply go first. */
int wave_compare_waiting(const struct apply_host *a, const struct apply_host *b);

/* The next batch has waiting hosts with the lowest wave_number and `order`, and no more hosts of
 * each service than its pace allows. */
void wave_choose(struct host_table all, struct host_list *ret);
/* The next hosts to roll back. Hosts in the middle of their work go at once. The other hosts keep
 * their `order`, and hosts with a pace also their batches. */
void wave_choose_back(struct host_table all, struct host_list *ret);

#endif
