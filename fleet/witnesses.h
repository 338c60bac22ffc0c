/* Which hosts verify last, just before the write. A version may harm unchanged hosts:
 * a proxy loses its backends, or a firewall on a member's host shuts all agents out. */
#ifndef DECREE_FLEET_WITNESSES_H
#define DECREE_FLEET_WITNESSES_H

#include "apply_host.h"

/* Appends the missing witnesses. Each of these groups needs a witness if none of its hosts changes.
 * If only members' hosts change, a witness must also reach the store over the network. */
void witnesses_choose(struct host_table all, struct texts groups, struct host_list *ret);
/* Appends all witnesses, and each host with the version. An early pass says nothing about the
 * effects of the later hosts, and a host may have failed since without a word. */
void witnesses_choose_all(struct host_table all, struct host_list *ret);

#endif
