/* The facts of the hosts for templates, from their records. */
#ifndef DECREE_CLI_FLEET_FACTS_H
#define DECREE_CLI_FLEET_FACTS_H

#include "fleet.h"
#include "host_facts.h"
#include "tree.h"

/* Adds each host to its reported groups, and sorts. */
void roster_add_fleet(struct tree *roster, const struct fleet *fleet);
/* The result is borrowed from the record. */
struct host_facts roster_facts_of(const struct host_record *host);

#endif
