/* The process that faces the network needs no privileges. */
#ifndef DECREE_DAEMON_PRIVILEGES_H
#define DECREE_DAEMON_PRIVILEGES_H

#include "err.h"

typedef int (*privileges_check)(void *data, struct err *reterr);

/* Becomes this user for good, and gives it the data directory. Without a user (NULL) it stays.
 * Warns if it remains root. The process can gain no privileges afterwards. It leaves
 * no core dump, which would contain keys, and only root can read its memory. Returns 0, or a
 * negative code with a text. `check` may be NULL. It runs with the rights of the user before
 * anything is written, and its error is returned. */
int privileges_drop(
    const char *user, const char *data_dir, privileges_check check, void *data, struct err *reterr);

#endif
