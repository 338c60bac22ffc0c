/* A call names only the services that this host must change. This module starts a tryout
 * (tryout.h) for each of them, with its proposed definition and values.
 *
 * Example: the call names nginx, and the proposal also removes the service cache. nginx gets a
 * tryout with the new version. cache only halts, since its files may go to nginx. */
#ifndef DECREE_AGENT_TURN_PROPOSAL_H
#define DECREE_AGENT_TURN_PROPOSAL_H

#include "proposal.h"
#include "tryouts.h"

/* Adds the tryouts, and frees p->values. Returns the revision of the newest put among their
 * shared keys, for put_revision in struct participant_facts. */
int64_t turn_proposal_add_tryouts(
    struct tryouts *h, struct proposal *p, const struct host_call *call);
/* Adds a tryout for `decree restart`. Returns false unless the host has this service from the
 * store, switched on, and with a restart command. */
bool turn_proposal_add_restart(struct tryouts *h, const char *service);

#endif
