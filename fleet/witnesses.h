/* A version may harm hosts that it does not change: a proxy loses its backends, or a firewall on a
 * member's host shuts all agents out. So some unchanged hosts, the witnesses, run their verify
 * commands before and after the change. This module chooses them. */
#ifndef DECREE_FLEET_WITNESSES_H
#define DECREE_FLEET_WITNESSES_H

#include "apply_host.h"

/* Appends the witnesses that are still missing. Each of these groups needs one witness, unless a
 * healthy host of the group changes. If the host of a member changes, some host without a member
 * must verify too, since only such a host reaches the store over the network. Healthy hosts are
 * preferred, and then hosts without a member. */
void witnesses_choose(struct host_table all, struct texts groups, struct host_list *ret);
/* Appends the hosts that must verify again: all witnesses, and each host with the version. An
 * earlier pass is not enough, since the change of later hosts may have harmed a host, or it may
 * have failed without reporting it. */
void witnesses_choose_all(struct host_table all, struct host_list *ret);

#endif
