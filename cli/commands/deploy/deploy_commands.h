/* Deploy a site: all commands that take a site's directory to the hosts, or work on the versions
 * of the site. Most are short, since the libraries in cli/ do the work. */
#ifndef DECREE_CLI_DEPLOY_COMMANDS_H
#define DECREE_CLI_DEPLOY_COMMANDS_H

#include "commands.h"

extern const struct command cmd_apply, cmd_plan, cmd_site_init, cmd_adopt, cmd_site_check,
    cmd_site_render, cmd_site_log, cmd_site_diff, cmd_site_revert, cmd_site_export,
    cmd_site_cluster, cmd_site_enable, cmd_site_unsign, cmd_site_freeze, cmd_site_unfreeze,
    cmd_restart, cmd_reboot, cmd_pause, cmd_unpause, cmd_pin;
/* In no table: `log` and `diff` without a key. */
extern const struct command cmd_diff_of_site, cmd_log_of_site;

/* site diff with --rendered. Returns the exit code. */
int cmd_site_diff_rendered(struct cli *cli, const struct args *args);

#endif
