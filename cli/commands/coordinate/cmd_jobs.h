/* The jobs in `decree status`. */
#ifndef DECREE_CLI_CMD_JOBS_H
#define DECREE_CLI_CMD_JOBS_H

#include "commands.h"

/* Prints the failed, lost and missed jobs, as far as the user may read. */
void jobs_print_troubled(const struct cli *cli);

#endif
