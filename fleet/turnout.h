/* Counts the hosts of each group that have dropped out of an apply. Their silence is no consent, so
 * a version needs at least half of the hosts that were running at the beginning. */
#ifndef DECREE_FLEET_TURNOUT_H
#define DECREE_FLEET_TURNOUT_H

#include "apply_host.h"

struct group_turnout {
    char *name;
    size_t n_asked, n_mute;      /* in the plan */
    size_t n_changed, n_dropped; /* of the hosts that have answered it */
};

/* Begin with {0}. All owned. */
struct turnout {
    struct group_turnout *groups;
    size_t n;
};

/* The plan has asked a running host of a group whose files or values change. */
void turnout_add_asked(struct turnout *t, const char *group, bool is_mute);
/* These count a host in the groups of its changed services. */
void turnout_add_changed(struct turnout *t, const struct apply_host *h);
void turnout_drop(struct turnout *t, const struct apply_host *h);
/* A group that has lost more than half of its hosts, or NULL. */
const struct group_turnout *turnout_find_deserted(const struct turnout *t);
void turnout_deinit(struct turnout *t);

#endif
