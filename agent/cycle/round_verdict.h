/* What the end of a cycle means for the rollout of its service, and for its kept values. */
#ifndef DECREE_AGENT_ROUND_VERDICT_H
#define DECREE_AGENT_ROUND_VERDICT_H

#include "cycle.h"

/* The round ends with this finding. SERVICE_WAITING: it had no values. Returns notices. */
unsigned round_conclude(
    struct cycle *c, const struct cycle_facts *f, const struct finding *outcome);

#endif
