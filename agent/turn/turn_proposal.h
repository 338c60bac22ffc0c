/* Holds the services of a call, each with its proposed definition and values. */
#ifndef DECREE_AGENT_TURN_PROPOSAL_H
#define DECREE_AGENT_TURN_PROPOSAL_H

#include "proposal.h"
#include "tryouts.h"

/* Takes the values out of the proposal. Returns put_revision of struct participant_facts. */
int64_t turn_proposal_add_tryouts(
    struct tryouts *h, struct proposal *p, const struct host_call *call);
/* Returns false if the host has no such service with a restart command. */
bool turn_proposal_add_restart(struct tryouts *h, const char *service);

#endif
