/* Which hosts go together after the canaries, and on the way back. Each function appends its hosts
 * to a list, and changes nothing else. */
#ifndef DECREE_FLEET_WAVES_H
#define DECREE_FLEET_WAVES_H

#include "apply_host.h"

/* Whether its reloads must not meet the reloads of all other hosts. */
bool wave_is_paced(const struct apply_host *h);
/* Whether a wave still has to call it. */
bool wave_awaits(const struct apply_host *h);

/* The next wave has waiting hosts with the lowest `order`, and no more hosts of each service than
 * its pace allows. The failed hosts of the last apply go first. */
void wave_choose(struct host_table all, struct host_list *ret);
/* The next hosts to roll back. Hosts in the middle of their work go at once. The other hosts keep
 * their `order`, and hosts with a pace also their waves. */
void wave_choose_back(struct host_table all, struct host_list *ret);

#endif
