/* Finds the group for `decree adopt` without --group. A wrong guess would send the files and the
 * secrets of the load balancers to the web servers. */
#ifndef DECREE_CLI_ADOPTED_GROUP_H
#define DECREE_CLI_ADOPTED_GROUP_H

#include "adopt_state.h"

/* Needs the surveys and the store. Returns the name, the caller's; or NULL with a text. */
char *adopted_group_choose(const struct adopt *a, bool has_cluster, struct err *reterr);

#endif
