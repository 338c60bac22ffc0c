/* Tokens for Consul's clients. */
#ifndef DECREE_CLI_CMD_CONSUL_TOKEN_H
#define DECREE_CLI_CMD_CONSUL_TOKEN_H

#include "command_line.h"

extern const struct command cmd_consul_token_add, cmd_consul_token_list, cmd_consul_token_revoke;

#endif
