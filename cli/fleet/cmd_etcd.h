/* These commands prepare an etcd for a site. */
#ifndef DECREE_CLI_CMD_ETCD_H
#define DECREE_CLI_CMD_ETCD_H

#include "command_line.h"

extern const struct command cmd_site_enable, cmd_hosts_add;

#endif
