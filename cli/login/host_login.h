/* The endpoints, the CA and the login in decree.conf, on a host whose agent uses another store. */
#ifndef DECREE_CLI_HOST_LOGIN_H
#define DECREE_CLI_HOST_LOGIN_H

#include "command_line.h"

/* Before the client exists: fills the settings that no flag has given. */
void host_login_fill_settings(struct cli *cli, bool has_other_login);
/* Afterwards: gives the password to the client. A kept token comes first, as long as it lasts. */
void host_login_offer(struct cli *cli);
/* Whether the user's kept login has ended, so that the command has used the host's login. */
bool host_login_stands_in(const struct cli *cli);
/* After a denial: says which login the command has used, if the user expects another. */
void host_login_explain_denial(const struct cli *cli);

#endif
