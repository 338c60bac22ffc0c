/* Who uses the command line: --user NAME:PASSWORD, or the login that `decree login` has kept. */
#ifndef DECREE_CLI_LOGIN_H
#define DECREE_CLI_LOGIN_H

#include "command_line.h"
#include "err.h"

/* Completes cli->endpoints and cli->tls: from DECREE_LOGIN, from the certificate of `decree login
 * TOKEN`, or from this host's member or agent. Flags and their variables win. Returns 0, or -EINVAL
 * for a broken DECREE_LOGIN, or if no login leads to `cluster`, which may be NULL; or the outcome of
 * tunnel_use. */
int login_find_credentials(
    struct cli *cli, const struct args *args, const char *cluster, struct err *reterr);
/* After a command: notes which SSH host has worked. */
void login_end(const struct cli *cli);
/* After a command: explains a failure that may come from this host's member, agent or login. */
void login_advise(const struct cli *cli, int exit_code);

/* After login_begin: whether this user reaches no store, since only root may read the host's login.
 * The call would fail with an error of TLS, which hides this cause. */
bool login_is_missing(const struct cli *cli);

/* Logs in if the arguments or a kept login say so, and gives cli->rpc the token. A store without
 * authentication needs none. Outcomes as rpc_call. */
int login_begin(struct cli *cli, const struct args *args, struct err *reterr);

/* Trades a user's token for a value of DECREE_LOGIN, and prints it. Returns the exit code. */
int login_print(const struct cli *cli, const char *text);

/* Runs `decree login`. Returns the exit code. */
int login_run(struct cli *cli, const struct args *args);
/* Whether the argument of `decree login` is a token, and no name. */
bool login_is_token(const char *word);

/* Splits "NAME:PASSWORD", or asks for the password: on a terminal without showing it, else a line
 * of standard input. is_new: asks twice. Both results are the caller's; wipe the password with
 * login_forget. Returns 0 or -EINVAL. */
int login_read(
    const char *text, bool is_new, char **ret_name, char **ret_password, struct err *reterr);
/* Wipes and frees. NULL is accepted. */
void login_forget(char **password);
#define _cleanup_password_ _cleanup_(login_forget)

/* Logs in with login_read's name and password. Replaces cli->token, and gives it to cli->rpc.
 * Outcomes as rpc_call. */
int login_authenticate(struct cli *cli, const char *user, struct err *reterr);

#endif
