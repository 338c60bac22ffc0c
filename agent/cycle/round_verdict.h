/* Other hosts wait to learn whether a change works. This module turns the outcome of a round
 * into a verdict for the rollout, and updates the kept values.
 *
 * Example: the reload fails on the canary, and works again after the rollback. c->verdict
 * becomes ROLLOUT_REFUSED, so the rollout holds the change. */
#ifndef DECREE_AGENT_ROUND_VERDICT_H
#define DECREE_AGENT_ROUND_VERDICT_H

#include "cycle.h"

/* Call this when a round ends with `outcome`; SERVICE_WAITING means a round without values.
 * Returns the bits of enum cycle_notice to add to the action. */
unsigned round_conclude(
    struct cycle *c, const struct cycle_facts *f, const struct finding *outcome);

#endif
