/* Add and remove hosts: the installer, the tokens with which hosts join, their groups, and their
 * permissions. */
#ifndef DECREE_CLI_JOIN_COMMANDS_H
#define DECREE_CLI_JOIN_COMMANDS_H

#include "commands.h"

extern const struct command cmd_install_hosts, cmd_token_create, cmd_token_list, cmd_token_revoke,
    cmd_group, cmd_group_show, cmd_group_add, cmd_group_remove, cmd_group_delete, cmd_hosts_add,
    cmd_hosts_grant, cmd_hosts_forget;

/* Outcomes as rpc_call. */
int token_list(struct rpc *rpc, json_t **ret, struct err *reterr);
void token_print_list(const json_t *reply, FILE *out);
/* Makes a token for joining. The request is a JoinToken of trust.proto without kind and digest.
 * *ret is the caller's, also after a failure. Outcomes as rpc_call. */
int token_create(struct rpc *rpc, enum join_kind kind, json_t *request_consume,
    struct join_token *ret, struct err *reterr);
/* The command with which a host joins, the caller's. Each of the flags ends with a blank. */
char *token_command(const struct join_token *t, bool takes_site, const char *flags);

#endif
