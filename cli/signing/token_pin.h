/* The pin in the token of `decree token create --site`. */
#ifndef DECREE_CLI_TOKEN_PIN_H
#define DECREE_CLI_TOKEN_PIN_H

#include "command_line.h"

/* Makes its text, the caller's. Outcomes as rpc_call, or -EINVAL. */
int token_pin_make(const struct cli *cli, const struct args *args, char **ret, struct err *reterr);

#endif
