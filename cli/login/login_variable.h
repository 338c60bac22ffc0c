/* A login as a single word, for the secret variables of a CI system. */
#ifndef DECREE_CLI_LOGIN_VARIABLE_H
#define DECREE_CLI_LOGIN_VARIABLE_H

#include "credentials.h"

#define LOGIN_VARIABLE "DECREE_LOGIN"

/* Trades a user's token for the word, the caller's. No file stays. Outcomes as credentials_join. */
int login_variable_make(const struct join_token *token, char **ret, struct err *reterr);
/* Fills the endpoints and the three paths of the empty *ret. The files are in memory, until the
 * process ends. Returns 0, or -EINVAL with a text. Call it once. */
int login_variable_read(const char *word, struct credentials *ret, struct err *reterr);
/* These paths stay valid in the next program of this process. */
void login_variable_keep_over_exec(void);

#endif
