/* Waits for the operator's consent to a change that shrink_max has stopped. */
#ifndef DECREE_AGENT_SHRINK_GUARD_H
#define DECREE_AGENT_SHRINK_GUARD_H

#include "consent.h"
#include "service_render.h"

struct shrink_guard {
    /* Given. */
    const struct rollouts *rollouts; /* NULL: nobody can consent */
    void (*on_consent)(struct shrink_guard *g);

    struct consent *consent; /* owned; NULL: no change waits */
    size_t n_keys;           /* that its files have found */
    bool is_accepted;
    int64_t used_revision; /* of the last consent */
};

bool shrink_guard_allows(const struct shrink_guard *g, const struct rendered *files);
/* Waits for a consent after this revision. Adds the remedy to the text of `loss`. */
void shrink_guard_hold(struct shrink_guard *g, const struct rendered *files, const char *cohort,
    int64_t revision, struct err *loss);
void shrink_guard_end(struct shrink_guard *g);

#endif
