/* The services of all hosts. */
#ifndef DECREE_CLI_CMD_SERVICES_H
#define DECREE_CLI_CMD_SERVICES_H

#include "fleet.h"

/* Returns [{"service", "group", "states": {STATE: [HOST, …]}}], sorted, the caller's. only: the
 * name of a single service; or NULL. */
json_t *services_list(const struct fleet *fleet, const char *only);
void services_print(const json_t *rows);

#endif
