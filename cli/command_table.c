/* The table of commands, and the search in it. The main job comes first, and each of its commands
 * has examples. A unit test parses the examples, so they cannot name an unknown flag. */
#include "command_table.h"

#include <string.h>

#include "access_commands.h"
#include "cluster_commands.h"
#include "commands.h"
#include "coordinate_commands.h"
#include "deploy_commands.h"
#include "inspect_commands.h"
#include "join_commands.h"
#include "keys_commands.h"

const struct command cmd_help = {
    .name = "help",
    .usage = "[TOPIC] [COMMAND]",
    .summary = "list the commands of a topic or all, or explain a command",
};

const struct command_row commands[] = {
    {.heading = "Deploy a site",
        .topic = "deploy",
        .command = &cmd_apply,
        .examples = "decree apply\ndecree apply site/ --yes -m 'raise the timeouts'\n"},
    {.command = &cmd_plan, .examples = "decree plan\ndecree plan --diff web1\n"},
    {.command = &cmd_site_init, .examples = "decree init\n"},
    {.command = &cmd_adopt,
        .examples =
            "decree adopt web1,web2,web3:/etc/nginx\ndecree adopt web1:/etc/crontab --jobs\n"},
    {.command = &cmd_site_check, .examples = "decree check --strict\n"},
    {.command = &cmd_site_render,
        .examples =
            "decree render\ndecree render --host web1 --group web,common --out /tmp/web1\n"},
    {.command = &cmd_site_log,
        .listing = LISTED_IN_ALL,
        .examples = "decree site log\ndecree site log 9\n"},
    {.command = &cmd_site_diff,
        .listing = LISTED_IN_ALL,
        .examples = "decree site diff site/\ndecree site diff 7 9\n"
                    "decree site diff old/ site/ --rendered --hosts hosts.json\n"},
    {.command = &cmd_site_revert, .examples = "decree rollback\ndecree rollback 7\n"},
    {.command = &cmd_site_export, .examples = "decree site export copy/ 7\n"},
    {.command = &cmd_site_cluster, .examples = "decree site cluster production\n"},
    {.command = &cmd_site_enable, .listing = LISTED_FOR_ETCD, .examples = "decree site enable\n"},
    {.command = &cmd_site_unsign, .examples = "decree site unsign --to production\n"},
    {.command = &cmd_site_freeze,
        .examples = "decree site freeze -m 'sale until Monday' --for 3d\n"},
    {.command = &cmd_site_unfreeze, .examples = "decree site unfreeze\n"},
    {.command = &cmd_restart, .examples = "decree restart nginx\ndecree restart app --group eu\n"},
    {.command = &cmd_reboot,
        .examples = "decree reboot --group web --if-required -m 'kernel update'\ndecree reboot\n"},
    {.command = &cmd_pause,
        .examples =
            "decree pause -m 'incident 4711'\ndecree pause web1 web2 -m debugging --for 2h\n"
            "decree pause web1 --drain -m 'new disk'\n"},
    {.command = &cmd_unpause, .examples = "decree unpause\ndecree unpause --group web\n"},
    {.command = &cmd_pin, .examples = "decree pin\n"},

    {.heading = "See what the hosts do",
        .topic = "inspect",
        .command = &cmd_hosts,
        .examples = "decree hosts\ndecree hosts 'web*' --state refused,down\n"
                    "decree hosts --limit 10\n"},
    {.command = &cmd_hosts_show, .examples = "decree hosts show web1\n"},
    {.command = &cmd_services, .examples = "decree services\n"},
    {.command = &cmd_why,
        .examples = "decree why\ndecree why nginx\ndecree why /web/port\n"
                    "decree why web2:/etc/nginx/nginx.conf:209\ndecree why --plan web1 nginx\n"},
    {.command = &cmd_show,
        .examples = "decree show web2\ndecree show web2 /etc/nginx/nginx.conf\n"},
    {.command = &cmd_page, .examples = "decree page\n"},
    {.command = &cmd_agent_status,
        .listing = LISTED_IN_ALL,
        .examples = "decree agent status 'web*'\n"},
    {.command = &cmd_agent_render, .examples = "decree agent render --diff\n"},
    {.command = &cmd_rollout, .examples = "decree rollout nginx\n"},
    {.command = &cmd_rollout_resume, .examples = "decree rollout resume nginx\n"},
    {.command = &cmd_rollout_retry, .examples = "decree rollout retry nginx\n"},
    {.command = &cmd_rollout_abort, .examples = "decree rollout abort nginx\n"},

    {.heading = "Add and remove hosts",
        .topic = "join",
        .command = &cmd_install_hosts,
        .examples = "decree install-hosts --group web web1 web2 web3\ndecree install-hosts --to "
                    "web1 web4\n"},
    {.command = &cmd_token_create,
        .examples =
            "decree token create --agent --group web\ndecree token create --for ann --role root\n"},
    {.command = &cmd_token_list, .examples = "decree token list\n"},
    {.command = &cmd_token_revoke, .examples = "decree token revoke 5f0c21ab\n"},
    {.command = &cmd_group, .examples = "decree group\n"},
    {.command = &cmd_group_show, .examples = "decree group show web\n"},
    {.command = &cmd_group_add,
        .examples = "decree group add web web7 --dry-run --diff\ndecree group add web web7\n"},
    {.command = &cmd_group_remove, .examples = "decree group remove web web7\n"},
    {.command = &cmd_group_delete, .examples = "decree group delete web\n"},
    {.command = &cmd_hosts_add,
        .listing = LISTED_FOR_ETCD,
        .examples = "decree hosts add web7\ndecree hosts add web8 --no-password\n"},
    {.command = &cmd_hosts_grant,
        .examples = "decree hosts grant web1 /db/\ndecree hosts grant --group web /app/\n"},
    {.command = &cmd_hosts_forget,
        .examples = "decree hosts forget web7\ndecree hosts forget --state silent\n"},

    {.heading = "Read and write keys",
        .topic = "keys",
        .command = &cmd_put,
        .examples = "decree put /web/port 8080 --wait\ndecree put /web/tls/key --file key.pem\n"},
    {.command = &cmd_get, .examples = "decree get --prefix /web/\n"},
    {.command = &cmd_del, .examples = "decree del /web/backends/app7 --wait\n"},
    {.command = &cmd_watch},
    {.command = &cmd_txn},
    {.command = &cmd_log, .examples = "decree log 9\ndecree log /web/port\n"},
    {.command = &cmd_edit},
    {.command = &cmd_diff, .examples = "decree diff 7 9\n"},
    {.command = &cmd_revert},
    {.command = &cmd_export},
    {.command = &cmd_import},
    {.command = &cmd_secret_add},
    {.command = &cmd_secret_remove},
    {.command = &cmd_secret_list},
    {.command = &cmd_plan_put},
    {.command = &cmd_plan_del, .listing = LISTED_IN_ALL},
    {.command = &cmd_plan_import, .listing = LISTED_IN_ALL},
    {.command = &cmd_plan_txn, .listing = LISTED_IN_ALL},
    {.command = &cmd_lease_grant, .listing = LISTED_FOR_ETCD},
    {.command = &cmd_lease_revoke, .listing = LISTED_FOR_ETCD},
    {.command = &cmd_lease_keep_alive, .listing = LISTED_FOR_ETCD},
    {.command = &cmd_lease_timetolive, .listing = LISTED_FOR_ETCD},
    {.command = &cmd_lease_list, .listing = LISTED_FOR_ETCD},

    {.heading = "Coordinate programs", .topic = "coordinate", .command = &cmd_announce},
    {.command = &cmd_catalog},
    {.command = &cmd_catalog_allow},
    {.command = &cmd_lock},
    {.command = &cmd_locks},
    {.command = &cmd_elect},
    {.command = &cmd_observe},
    {.command = &cmd_once},
    {.command = &cmd_jobs},
    {.command = &cmd_jobs_run, .listing = LISTED_IN_ALL},

    {.heading = "Run the cluster", .topic = "cluster", .command = &cmd_status},
    {.command = &cmd_backup_save},
    {.command = &cmd_backup_status},
    {.command = &cmd_backup_restore},
    {.command = &cmd_backup_accept},
    {.command = &cmd_snapshot_save, .listing = LISTED_FOR_ETCD},
    {.command = &cmd_snapshot_status, .listing = LISTED_FOR_ETCD},
    {.command = &cmd_snapshot_restore, .listing = LISTED_FOR_ETCD},
    {.command = &cmd_member_list},
    {.command = &cmd_member_add, .listing = LISTED_FOR_ETCD},
    {.command = &cmd_member_remove},
    {.command = &cmd_member_update, .listing = LISTED_FOR_ETCD},
    {.command = &cmd_member_promote, .listing = LISTED_FOR_ETCD},
    {.command = &cmd_member_replace},
    {.command = &cmd_move_leader, .listing = LISTED_FOR_ETCD},
    {.command = &cmd_alarm_list},
    {.command = &cmd_alarm_disarm},
    {.command = &cmd_compact, .listing = LISTED_FOR_ETCD},
    {.command = &cmd_defrag, .listing = LISTED_IN_ALL},
    {.command = &cmd_log_level},

    {.heading = "Users and permissions", .topic = "access", .command = &cmd_login},
    {.command = &cmd_connect, .listing = LISTED_IN_ALL},
    {.command = &cmd_program_add},
    {.command = &cmd_user_add},
    {.command = &cmd_user_delete},
    {.command = &cmd_user_get},
    {.command = &cmd_user_list},
    {.command = &cmd_user_passwd},
    {.command = &cmd_user_grant_role},
    {.command = &cmd_user_revoke_role},
    {.command = &cmd_role_add},
    {.command = &cmd_role_delete},
    {.command = &cmd_role_get},
    {.command = &cmd_role_list},
    {.command = &cmd_role_grant_permission},
    {.command = &cmd_role_revoke_permission},
    {.command = &cmd_auth_enable, .listing = LISTED_FOR_ETCD},
    {.command = &cmd_auth_disable, .listing = LISTED_FOR_ETCD},
    {.command = &cmd_auth_status, .listing = LISTED_FOR_ETCD},
    {.command = &cmd_auth_explain},
    {.command = &cmd_ca_show},
    {.command = &cmd_ca_rotate},
    {.command = &cmd_consul_token_add, .listing = LISTED_FOR_ETCD},
    {.command = &cmd_consul_token_list, .listing = LISTED_FOR_ETCD},
    {.command = &cmd_consul_token_revoke, .listing = LISTED_FOR_ETCD},

    {.heading = "This program", .command = &cmd_version},
    {.command = &cmd_help},
    {.command = NULL},
};

/* Do the words begin with this name, whose words have single blanks between them? Returns the
 * number of words in the name, or 0. */
static int name_match(const char *name, int n, char *const *words)
{
    int used = 0;

    for (struct bytes rest = bytes_str(name); rest.len > 0; used++) {
        if (used == n || !bytes_is(bytes_cut(&rest, ' '), words[used])) {
            return 0;
        }
    }
    return used;
}

const struct command_row *command_find(int n, char *const *words, int *ret_n_name)
{
    const struct command_row *best = NULL;

    *ret_n_name = 0;
    for (const struct command_row *row = commands; row->command != NULL; row++) {
        int used = name_match(row->command->name, n, words);

        if (used > *ret_n_name) {
            *ret_n_name = used;
            best = row;
        }
    }
    return best;
}

bool command_is_in_group(const struct command *command, const char *group)
{
    size_t len = strlen(group);

    return strncmp(command->name, group, len) == 0 && command->name[len] == ' ';
}

bool command_group_exists(const char *group)
{
    for (const struct command_row *row = commands; row->command != NULL; row++) {
        if (command_is_in_group(row->command, group)) {
            return true;
        }
    }
    return false;
}

const struct command_row *command_topic_find(const char *topic)
{
    for (const struct command_row *row = commands; row->command != NULL; row++) {
        if (row->topic != NULL && strcmp(row->topic, topic) == 0) {
            return row;
        }
    }
    return NULL;
}
