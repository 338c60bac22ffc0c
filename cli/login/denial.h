/* The store says only "permission denied". The user needs the command that allows exactly the name
 * that the user has typed. Advice to use another name would give two hosts two different locks.
 * For example, `decree lock migrate` on a host of the group web gets:
 *
 *     decree role grant-permission _group:web readwrite --prefix migrate/ */
#ifndef DECREE_CLI_DENIAL_H
#define DECREE_CLI_DENIAL_H

#include "command_line.h"
#include "selection.h"

struct denied_keys {
    struct selection keys;
    bool writes;
};

/* Whom the store has denied. All texts are borrowed, and nullptr if they do not apply. */
struct denied_login {
    const char *host;  /* the command has used the certificate of this host's agent */
    const char *group; /* the first group of the host */
    const char *user;  /* of any other login, if the store has named the user */
    bool has_own_role; /* the user has a role with the user's name */
};

/* Returns the shell command that allows the keys, which the caller frees. Returns nullptr if
 * nobody should grant these keys, such as the values of other hosts. */
char *denial_remedy(struct denied_login login, struct denied_keys denied);

/* If the outcome is a denial, replaces the error's text by the keys and their remedy. The error
 * then has no cause, so the command adds no general advice. Returns the outcome. */
int denial_advise(
    const struct cli *cli, int outcome, struct denied_keys denied, struct err *reterr);
/* The same for a command with the arguments KEY and --prefix. With RANGE_END or --from-key, the
 * error stays. */
int denial_advise_range(
    const struct cli *cli, int outcome, const struct args *args, bool writes, struct err *reterr);

#endif
