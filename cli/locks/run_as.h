/* The user of a command, for --as. decree itself stays root: it needs the host's login. */
#ifndef DECREE_CLI_RUN_AS_H
#define DECREE_CLI_RUN_AS_H

#include <stdbool.h>

#include "err.h"

/* Returns -EINVAL with a text unless this process can become the user: a name or a number. */
int run_as_check(const char *user, struct err *reterr);
/* In a child process: takes the ids, groups and variables of the user, or prints the reason. */
bool run_as_become(const char *user);

#endif
