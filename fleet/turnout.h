/* Counts the hosts of each group that have dropped out of an apply. Such hosts have not tested the
 * version, so it needs at least half of the hosts that were running at the beginning.
 *
 * For example, a version changes the 4 hosts of a group. It may be written after 2 of them have
 * stopped, but not after 3.
 *
 * Hosts that have not answered the plan (mute hosts) count as dropped out. While no other host has
 * dropped out, they may be half of the asked hosts. Afterwards, both together may be half of the
 * mute and the changed hosts. */
#ifndef DECREE_FLEET_TURNOUT_H
#define DECREE_FLEET_TURNOUT_H

#include "apply_host.h"

struct group_turnout {
    char *name;
    /* The hosts asked in the plan, and how many of them have not answered. */
    size_t n_asked, n_mute;
    /* The changed hosts, and how many of them have dropped out. */
    size_t n_changed, n_dropped;
};

/* Begin with {0}. All owned. */
struct turnout {
    struct group_turnout *groups;
    size_t n;
};

/* Counts a running host that the plan has asked, in a group whose files or values change. */
void turnout_add_asked(struct turnout *t, const char *group, bool is_mute);
/* These count a host as changed, or as dropped out, in each group in which a service of it
 * changes. */
void turnout_add_changed(struct turnout *t, const struct apply_host *h);
void turnout_drop(struct turnout *t, const struct apply_host *h);
/* Returns a group that has lost more than half of its hosts, or NULL. */
const struct group_turnout *turnout_find_deserted(const struct turnout *t);
void turnout_deinit(struct turnout *t);

#endif
