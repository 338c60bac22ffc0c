/* The units that a change would stop, start and restart. It blocks, and changes nothing. */
#ifndef DECREE_AGENT_PLAN_UNITS_H
#define DECREE_AGENT_PLAN_UNITS_H

#include "change.h"
#include "plan_answer.h"
#include "service_render.h"

/* Adds them to the line, and notes whether the change needs the pace of restarts. */
void plan_units_describe(
    const struct change *c, struct rendered *r, struct plan_line *line, struct arena *memory);

#endif
