/* The right of hosts to announce services (catalog_keys.h). */
#ifndef DECREE_CLI_CMD_CATALOG_ALLOW_H
#define DECREE_CLI_CMD_CATALOG_ALLOW_H

#include <jansson.h>

#include "command_line.h"

/* Appends the prefixes for a list such as "web,api" or "*". Returns 0 or -EINVAL. */
int catalog_allow_prefixes(const char *services, json_t *prefixes, struct err *reterr);

#endif
