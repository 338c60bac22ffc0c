/* decree import --from-zookeeper */
#ifndef DECREE_CLI_IMPORT_ZOOKEEPER_H
#define DECREE_CLI_IMPORT_ZOOKEEPER_H

#include "command_line.h"

#define ZOOKEEPER_FLAGS FLAG(FROM_ZOOKEEPER), FLAG(ZOOKEEPER_USER)

/* Returns the exit code. */
int import_zookeeper(const struct cli *cli, const struct args *args);

#endif
