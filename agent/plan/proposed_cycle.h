/* What joins the cycle of one changed service to the machine of its host (participant.h). Pure, so
 * the simulator uses it too. */
#ifndef DECREE_AGENT_PROPOSED_CYCLE_H
#define DECREE_AGENT_PROPOSED_CYCLE_H

#include "cycle.h"
#include "participant.h"

struct attempt_policy proposed_cycle_policy(const struct host_call *call, const char *service);
/* Never CHANGES_NONE. */
enum changes_state proposed_cycle_state(const struct cycle *c, const struct host_call *call);

#endif
