/* A user with several logins must see which cluster a command has reached. */
#ifndef DECREE_CLI_CHOSEN_CLUSTER_H
#define DECREE_CLI_CHOSEN_CLUSTER_H

#include "command_line.h"

/* With several logins, names the cluster on standard error and in all hints. Sets cli->guess. */
void chosen_cluster_announce(struct cli *cli);
/* For a command that writes. Returns -EINVAL with a text if a script has left the cluster to
 * chance.
 */
int chosen_cluster_require(const struct cli *cli, struct err *reterr);
/* Asks a person before a change of a guessed cluster. deed: as in "Roll back". Returns 0, or
 * CMD_SAID_NO with a text. */
int chosen_cluster_confirm(
    const struct cli *cli, const struct args *args, const char *deed, struct err *reterr);
/* The line `clusters` for the site.conf of a new site, or "". The caller's. */
char *chosen_cluster_line(const struct cli *cli);

#endif
