/* Finds the hazards of a compared change, for the answer to a plan (fleet/hazard.h). */
#ifndef DECREE_AGENT_PLAN_HAZARDS_H
#define DECREE_AGENT_PLAN_HAZARDS_H

#include "change.h"
#include "hazard.h"
#include "template_edits.h"

/* present: the service behind the present files; or NULL. The list lies in the arena. */
struct hazards plan_hazards_find(const struct change *c, const struct rendered *r,
    const struct service *present, struct edit_context x, struct arena *a);
/* For a command that does not ask for hazards: adds them as warnings. */
void plan_hazards_warn(struct hazards list, struct rendered *r);
/* Warns of each file to which a rollback does not give the owner and mode of its target. */
void plan_hazards_name_access(const struct change *c, struct rendered *r);

#endif
