/* The live version of the site, with its hosts. */
#ifndef DECREE_CLI_LIVE_SITE_H
#define DECREE_CLI_LIVE_SITE_H

#include "fleet.h"
#include "versions.h"

/* Begin with {0}. All owned. */
struct live_site {
    struct versions versions; /* the live version is the first */
    struct site site;
    struct strbuf marks; /* of the store */
    struct fleet fleet;
};

/* Outcomes as rpc_call; CMD_SAID_NO before the first apply. */
int live_site_read(struct live_site *live, struct rpc *rpc, struct err *reterr);
void live_site_deinit(struct live_site *live);
#define _cleanup_live_site_ _cleanup_(live_site_deinit)
/* Returns 0 or CMD_SAID_NO. */
int live_site_find_host(const struct live_site *live, const char *name,
    const struct host_record **ret, struct err *reterr);

#endif
