/* The user, the directory and the variables of a command. decree itself stays root: it needs the
 * host's login. */
#ifndef DECREE_CLI_RUN_AS_H
#define DECREE_CLI_RUN_AS_H

#include "err.h"
#include "str_list.h"

/* Owns all its members, and each is optional. */
struct run_as {
    char *user;
    char *dir;                 /* may begin with ~ */
    struct str_list variables; /* NAME=VALUE */
    bool fills_variables;      /* without a user: adds HOME and the like, where they are missing */
};

void run_as_deinit(struct run_as *as);
/* Returns -EINVAL with a text unless this process can become the user: a name or a number. */
int run_as_check(const char *user, struct err *reterr);
/* In a child process: takes the ids, groups, directory and variables, or prints the reason. */
bool run_as_become(const struct run_as *as);

#endif
