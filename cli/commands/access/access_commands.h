/* Users and permissions: logins, users, roles, the cluster's CA, and the end of an SSH tunnel. */
#ifndef DECREE_CLI_ACCESS_COMMANDS_H
#define DECREE_CLI_ACCESS_COMMANDS_H

#include "commands.h"

extern const struct command cmd_login, cmd_connect, cmd_program_add, cmd_user_add, cmd_user_delete,
    cmd_user_get, cmd_user_list, cmd_user_passwd, cmd_user_grant_role, cmd_user_revoke_role,
    cmd_role_add, cmd_role_delete, cmd_role_get, cmd_role_list, cmd_role_grant_permission,
    cmd_role_revoke_permission, cmd_auth_enable, cmd_auth_disable, cmd_auth_status,
    cmd_auth_explain, cmd_ca_show, cmd_ca_rotate, cmd_consul_token_add, cmd_consul_token_list,
    cmd_consul_token_revoke;

#endif
