/* Waits for the operator's consent to a shrunk change. `decree rollout resume` puts the key
 * FLEET_TURNS GROUP FLEET_CONSENT, and so agrees to what was shrunk before this put. */
#ifndef DECREE_AGENT_CONSENT_H
#define DECREE_AGENT_CONSENT_H

#include "rollout.h"

struct consent;

/* on_consent gets the revision of the first put that it finds after `revision`: once, and later. */
struct consent *consent_new(const struct rollouts_env *env, const char *group, int64_t revision,
    void (*on_consent)(void *data, int64_t revision), void *data);
/* No callback follows. NULL is accepted; returns NULL. */
struct consent *consent_free(struct consent *c);

#endif
