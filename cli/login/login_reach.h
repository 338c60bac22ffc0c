/* At which endpoints a kept login works: at each member of its cluster, and nowhere else. */
#ifndef DECREE_CLI_LOGIN_REACH_H
#define DECREE_CLI_LOGIN_REACH_H

#include "command_line.h"

/* A server without TLS proves nothing, and any endpoint of a list may give the answer. */
bool login_reach_is_all_tls(const char *endpoints);
/* Does any of the endpoints have a certificate of the CA in this file? Blocks, and sends nothing
 * secret. */
bool login_reach_ca_fits(const char *endpoints, const char *ca);

/* Adds the marks of the command's cluster to a login with a password. */
void login_reach_note(const struct cli *cli, json_t *kept);
/* May the command's endpoints get the token of this login? */
bool login_reach_covers(const struct cli *cli, const json_t *kept);

#endif
