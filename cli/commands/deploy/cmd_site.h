/* The commands for a site without a cluster. */
#ifndef DECREE_CLI_CMD_SITE_H
#define DECREE_CLI_CMD_SITE_H

#include "command_line.h"

extern const struct command cmd_adopt, cmd_site_init, cmd_site_check, cmd_site_render;

/* site diff with --rendered. Returns the exit code. */
int cmd_site_diff_rendered(struct cli *cli, const struct args *args);

#endif
