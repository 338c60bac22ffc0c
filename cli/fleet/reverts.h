/* The commands that take a change of a service back. */
#ifndef DECREE_CLI_REVERTS_H
#define DECREE_CLI_REVERTS_H

#include "command_line.h"
#include "host_record.h"

/* line: of any host of the service; NULL if none is known. */
void reverts_print(struct cli *cli, const struct service_line *line, int64_t revision);

#endif
