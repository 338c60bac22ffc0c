/* The script for macOS (packaging/macos/decree) runs the command on a server, but the user's keys
 * stay on the workstation. So the command asks the script to try a new login, through a connection
 * that the script has opened before. They talk through two files in the script's directory:
 *
 *     asks      a pipe to the script     decree-remote web1
 *     answer    grows line by line       said decree-connect-1 web1 2379
 *                                        error a line that ssh has printed
 *                                        end
 *
 * The line `said` has the hello of `decree connect`, and is missing if the login has failed. */
#ifndef DECREE_CLI_SCRIPT_LOGIN_H
#define DECREE_CLI_SCRIPT_LOGIN_H

#include "login_probe.h"

/* Returns the script's SSH hosts with commas between, or nullptr if no script runs this command. */
const char *script_login_hosts(void);
/* The script puts the workstation's files below a directory of the server. Returns the end of the
 * path that the user has typed, or the whole path if it lies elsewhere. */
const char *script_typed_path(const char *path);
/* Asks the script to log in to this host. Returns 0 or -errno. */
[[nodiscard]] int script_login_ask(const char *host, struct err *reterr);
/* Returns false until the script has answered in full. */
bool script_login_look(struct login_result *ret);

#endif
