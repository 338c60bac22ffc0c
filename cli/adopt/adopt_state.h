/* A run of `decree adopt`. cmd_adopt.c fills it, and adopt_report.c prints it. */
#ifndef DECREE_CLI_ADOPT_STATE_H
#define DECREE_CLI_ADOPT_STATE_H

#include "init_state.h"
#include "site_owner.h"
#include "snapshot.h"

/* All owned. */
struct adopt {
    struct init x;
    char *path;              /* as the user has named it, without a slash at its end */
    struct site_owner owner; /* if the site has the path already */
    struct snapshot store;
    struct err store_error; /* why `store` is empty */
    struct str_list unread; /* hosts of the group */
};

/* Returns the exit code. */
int adopt_report(struct cli *cli, struct adopt *a);

#endif
