/* The remedies for failing services, as `status`, `why` and `apply` print them. */
#ifndef DECREE_CLI_ADVICE_H
#define DECREE_CLI_ADVICE_H

#include "fleet.h"
#include "site.h"
#include "site_state.h"

/* Appends the remedy for each service which is down or refused on the chosen hosts; NULL chooses
 * all hosts. Returns whether a version is the likely cause of any failure. */
bool advice_write(
    struct rpc *rpc, const struct site_state *site, const struct fleet *chosen, struct strbuf *out);
/* The same, to standard output. */
void advice_print(struct rpc *rpc, const struct site_state *site, const struct fleet *chosen);
/* Appends the commands to start the program of a service. */
void advice_write_start(const struct site *site, const char *service, struct strbuf *out);

#endif
