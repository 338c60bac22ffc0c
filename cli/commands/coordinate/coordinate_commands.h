/* Coordinate programs: locks, elections and jobs that run on one host at a time, and the catalog in
 * which instances of services announce themselves. */
#ifndef DECREE_CLI_COORDINATE_COMMANDS_H
#define DECREE_CLI_COORDINATE_COMMANDS_H

#include "commands.h"

extern const struct command cmd_announce, cmd_catalog, cmd_catalog_allow, cmd_lock, cmd_locks,
    cmd_elect, cmd_observe, cmd_once, cmd_jobs, cmd_jobs_run;

#endif
