/* The commands for groups of hosts. */
#ifndef DECREE_CLI_CMD_GROUP_H
#define DECREE_CLI_CMD_GROUP_H

#include "commands.h"
#include "host_record.h"

/* Takes a host out of all groups, and frees its name; its values stay. Outcomes as rpc_call. */
int group_forget_host(struct cli *cli, const char *host, bool *ret_found, struct err *reterr);
/* Tells the user what to do if the record of a host (may be NULL) lacks its consent. */
void group_advise_consent(const struct host_record *record);

#endif
