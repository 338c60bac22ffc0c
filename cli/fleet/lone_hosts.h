/* Finds services that seem to have a canary, but share their rollout with no other host. */
#ifndef DECREE_CLI_LONE_HOSTS_H
#define DECREE_CLI_LONE_HOSTS_H

#include "fleet.h"

/* Sets `apart_from` of each such service of the selected hosts: the name of another host with a
 * service of this name and some of the same keys. */
void lone_hosts_mark(const struct fleet *f);

#endif
