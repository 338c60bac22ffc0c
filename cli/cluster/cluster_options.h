/* The options that all members should share (member_options.h), as objects {NAME: VALUE}. An option
 * with its default is absent. All results are the caller's. */
#ifndef DECREE_CLI_CLUSTER_OPTIONS_H
#define DECREE_CLI_CLUSTER_OPTIONS_H

#include "commands.h"

/* reply: to RPC_MEMBER_FACTS. */
json_t *cluster_options_parse(const json_t *reply);
/* The options of the member that serves this command. *ret_is_complete: the member has told them.
 */
json_t *cluster_options_read(const struct cli *cli, bool *ret_is_complete);
/* The flags for a new member, each with a blank behind it, and quoted for a shell. They come from
 * the predecessor if it answers; it may be NULL. Warns if the options are unknown. */
char *cluster_options_flags(const struct cli *cli, const json_t *predecessor);
/* by_member: {MEMBER: its options}. Prints nothing if all are equal. */
void cluster_options_print_differences(json_t *by_member);

#endif
