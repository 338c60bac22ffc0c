/* The last change of a failing service: a version, or a put. All of it is advice, so a failed read
 * leaves it out. */
#ifndef DECREE_CLI_LAST_CHANGE_H
#define DECREE_CLI_LAST_CHANGE_H

#include "fleet.h"
#include "site_state.h"

/* Appends the commands to undo the service's refused puts, or else its last put, after this
 * revision. Returns the number of puts. */
size_t last_change_name_puts(struct rpc *rpc, const struct service_line *s,
    const struct site_state *site, int64_t after, struct strbuf *out);
/* Prints the last change of each service which is down or refused. */
void last_change_print(struct rpc *rpc, const struct fleet *fleet, const struct site_state *site);

#endif
