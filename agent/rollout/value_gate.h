/* The gate between the keys of the store and a service of a signed site. No I/O. */
#ifndef DECREE_AGENT_VALUE_GATE_H
#define DECREE_AGENT_VALUE_GATE_H

#include "inputs.h"
#include "service.h"
#include "tree.h"

/* All owned. */
struct gated {
    struct inputs *values; /* its entries are not classified yet */
    struct tree ignored;   /* the keys that the store has in another state; with their revisions */
    struct tree missing;   /* the secrets that it lacks, or has with another value */
    bool lacks_list;       /* the same for the list of the host */
};

void gated_deinit(struct gated *g);
#define _cleanup_gated_ _cleanup_(gated_deinit)

/* Needs s->signed_values. A second pass changes nothing. */
struct gated value_gate_pass(const struct service *s, const struct inputs *stored);
/* A failed version or a crash can leave a pinned host with a service from before the first
 * signature. The values of its files then count as signed, until the pin goes. kept may be NULL. */
void value_gate_follow_pin(const struct service *s, bool is_pinned, const struct inputs *kept);

#endif
