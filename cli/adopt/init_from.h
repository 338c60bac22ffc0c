/* site init --from: copies a directory or a file of a server into a site. */
#ifndef DECREE_CLI_INIT_FROM_H
#define DECREE_CLI_INIT_FROM_H

#include "commands.h"

#define INIT_USUAL_GROUP "web"

struct init_request {
    const char *directory, *from, *group;
    const char *conf_line; /* for a new site.conf */
    bool wants_jobs;
};

/* Returns the exit code. */
int init_from_run(struct cli *cli, struct init_request request);

#endif
