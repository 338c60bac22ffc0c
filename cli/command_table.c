/* All commands, in the order of `decree help`. */
#include "cmd_catalog_allow.h"
#include "cmd_consul_token.h"
#include "cmd_group.h"
#include "cmd_site.h"
#include "commands.h"

const struct command *const commands[] = {&cmd_apply, &cmd_site_init, &cmd_site_check,
    &cmd_site_render, &cmd_site_log, &cmd_site_diff, &cmd_site_revert, &cmd_site_export, &cmd_put,
    &cmd_get, &cmd_del, &cmd_watch, &cmd_txn, &cmd_log, &cmd_edit, &cmd_diff, &cmd_revert,
    &cmd_export, &cmd_import, &cmd_secret_add, &cmd_secret_remove, &cmd_secret_list, &cmd_plan_put,
    &cmd_plan_del, &cmd_plan_import, &cmd_plan_txn, &cmd_lease_grant, &cmd_lease_revoke,
    &cmd_lease_keep_alive, &cmd_lease_timetolive, &cmd_lease_list, &cmd_lock, &cmd_locks,
    &cmd_elect, &cmd_observe, &cmd_once, &cmd_jobs, &cmd_announce, &cmd_catalog_allow, &cmd_catalog,
    &cmd_member_list, &cmd_member_add, &cmd_member_remove, &cmd_member_update, &cmd_member_promote,
    &cmd_member_replace, &cmd_move_leader, &cmd_status, &cmd_alarm_list, &cmd_alarm_disarm,
    &cmd_compact, &cmd_defrag, &cmd_log_level, &cmd_backup_save, &cmd_backup_status,
    &cmd_backup_restore, &cmd_backup_accept, &cmd_snapshot_save, &cmd_snapshot_status,
    &cmd_snapshot_restore, &cmd_group_show, &cmd_group_add, &cmd_group_remove, &cmd_group_delete,
    &cmd_group, &cmd_hosts_forget, &cmd_hosts_grant, &cmd_hosts, &cmd_why, &cmd_rollout_resume,
    &cmd_rollout_retry, &cmd_rollout_abort, &cmd_rollout, &cmd_agent_status, &cmd_agent_render,
    &cmd_token_create, &cmd_token_list, &cmd_token_revoke, &cmd_ca_show, &cmd_ca_rotate,
    &cmd_program_add, &cmd_consul_token_add, &cmd_consul_token_list, &cmd_consul_token_revoke,
    &cmd_login, &cmd_auth_enable, &cmd_auth_disable, &cmd_auth_status, &cmd_auth_explain,
    &cmd_user_add, &cmd_user_delete, &cmd_user_get, &cmd_user_list, &cmd_user_passwd,
    &cmd_user_grant_role, &cmd_user_revoke_role, &cmd_role_add, &cmd_role_delete, &cmd_role_get,
    &cmd_role_list, &cmd_role_grant_permission, &cmd_role_revoke_permission, &cmd_version,
    &cmd_help, NULL};
