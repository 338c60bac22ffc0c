/* Run the cluster: the members of the store, their backups and snapshots, and their upkeep. */
#ifndef DECREE_CLI_CLUSTER_COMMANDS_H
#define DECREE_CLI_CLUSTER_COMMANDS_H

#include "commands.h"

extern const struct command cmd_status, cmd_backup_save, cmd_backup_status, cmd_backup_restore,
    cmd_backup_accept, cmd_snapshot_save, cmd_snapshot_status, cmd_snapshot_restore,
    cmd_member_list, cmd_member_add, cmd_member_remove, cmd_member_update, cmd_member_promote,
    cmd_member_replace, cmd_move_leader, cmd_alarm_list, cmd_alarm_disarm, cmd_compact, cmd_defrag,
    cmd_log_level;

#endif
