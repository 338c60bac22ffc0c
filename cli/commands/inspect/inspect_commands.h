/* See what the hosts do: the states of hosts and services, their files, and the causes of failures.
 * These commands read the records that agents write. Only `rollout` can also change something. */
#ifndef DECREE_CLI_INSPECT_COMMANDS_H
#define DECREE_CLI_INSPECT_COMMANDS_H

#include "commands.h"

extern const struct command cmd_hosts, cmd_hosts_show, cmd_services, cmd_why, cmd_show, cmd_page,
    cmd_agent_status, cmd_agent_render, cmd_rollout, cmd_rollout_resume, cmd_rollout_retry,
    cmd_rollout_abort;

#endif
