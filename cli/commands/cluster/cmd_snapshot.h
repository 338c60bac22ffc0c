/* The steps of the snapshot commands, for the backup commands. */
#ifndef DECREE_CLI_CMD_SNAPSHOT_H
#define DECREE_CLI_CMD_SNAPSHOT_H

#include "commands.h"

/* Writes a snapshot to fd, and checks its digest. name: for messages. Outcomes as rpc_call. */
int snapshot_receive(struct cli *cli, int fd, const char *name, struct err *reterr);
/* Lets decreed check the whole file. Returns its facts, the caller's; or NULL after decreed has
 * printed an error. `in` becomes its standard input. *ret_code is its exit code.
 * is_scratch: `in` is a nameless file, and the check runs as the store's user. */
json_t *snapshot_examine(char *path, int in, bool is_scratch, int *ret_code);

#endif
