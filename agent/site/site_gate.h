/* The gate for bundles: a pinned host takes only a signed site. pin.h has the rules. */
#ifndef DECREE_AGENT_SITE_GATE_H
#define DECREE_AGENT_SITE_GATE_H

#include "host_site.h"
#include "pin.h"
#include "state_dir.h"

/* A preview by another user cannot see the pin, and needs none. */
struct pin site_gate_pin(struct arena *a, const struct state_dir *dir);
/* Fills the offer's bundles from the site, judges it, and saves the pin. Blocks for this write. */
struct pin_verdict site_gate_judge(struct arena *a, const struct state_dir *dir,
    const struct host_site *site, struct pin_offer offer);

#endif
