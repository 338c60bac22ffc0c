#ifndef DECREE_CLI_GROUP_OVERLAP_H
#define DECREE_CLI_GROUP_OVERLAP_H

#include <jansson.h>

#include "err.h"

/* Takes the objects of groups_read_hosts and groups_read_current. Returns 0, or CMD_SAID_NO with a
 * text if two groups of a host have the same service or dest. */
int groups_check_overlap(const json_t *hosts, const json_t *current, struct err *reterr);

#endif
