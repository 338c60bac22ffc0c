/* What the gate for values (value_gate.h) means for a render. */
#ifndef DECREE_AGENT_SIGNED_RENDER_H
#define DECREE_AGENT_SIGNED_RENDER_H

#include "service_render.h"

/* The ignored keys in the mirror that a render with these reads would use. The caller's. */
struct tree signed_render_ignored(
    const struct service *s, const struct mirror *m, const struct readset *reads);

#endif
