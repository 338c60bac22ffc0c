/* A join on a host that is an agent already. The host keeps its name. As a member it also keeps its
 * groups and values, and the cluster revokes the certificate of the agent. */
#ifndef DECREE_DAEMON_PROMOTION_H
#define DECREE_DAEMON_PROMOTION_H

#include "options.h"

/* The name of this host's agent, the caller's. NULL if the host has not joined, if it is a copy of
 * another machine, or if the options choose another name. */
char *promotion_agent_name(const struct options *o, const char *state_dir);
/* If --join makes this agent a member: sets the option `name`, and o->agent_key, which is the
 * agent's public key in base64. Else it changes nothing. */
void promotion_prepare(struct options *o, const char *state_dir);
/* Without units, when the member has joined: sets the revoked credentials of the agent aside. */
void promotion_finish(const struct options *o, const char *state_dir);

#endif
