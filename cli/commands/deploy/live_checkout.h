/* The job for a pull request has a login that only looks, so it cannot read the files of the live
 * version. But the public record names the commit of this version, and git has its files. */
#ifndef DECREE_CLI_LIVE_CHECKOUT_H
#define DECREE_CLI_LIVE_CHECKOUT_H

#include "commands.h"

/* Begin with {0}. All owned. */
struct live_checkout {
    char *directory; /* the site as the live commit has it */
    json_t *hosts;   /* as in struct site_input */
    int64_t version;
    char *commit;
    bool has_changes; /* the live version differs from its commit */
    char *temporary;
};

/* `site` is a directory in a checkout. Outcomes as rpc_call, or -EINVAL. */
int live_checkout_make(
    struct cli *cli, const char *site, struct live_checkout *ret, struct err *reterr);
/* Also removes the directory. */
void live_checkout_deinit(struct live_checkout *c);

#endif
