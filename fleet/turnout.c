/* A mute host has not answered the plan, so it is unknown whether the version would change it.
 * Until a changed host drops out, the mute hosts are compared with all asked hosts. From then on,
 * they count as changed hosts that have dropped out. */
#include "turnout.h"

static struct group_turnout *group_named(struct turnout *t, const char *name)
{
    for (size_t i = 0; i < t->n; i++) {
        if (strcmp(t->groups[i].name, name) == 0) {
            return &t->groups[i];
        }
    }
    LIST_ADD(t->groups, t->n) = (struct group_turnout){.name = xstrdup(name)};
    return &t->groups[t->n - 1];
}

void turnout_add_asked(struct turnout *t, const char *group, bool is_mute)
{
    struct group_turnout *g = group_named(t, group);

    g->n_asked++;
    g->n_mute += is_mute;
}

static bool changes_service_of(const struct apply_host *h, const char *group)
{
    for (size_t i = 0; i < h->candidate.services.n; i++) {
        struct bytes name = bytes_str(h->candidate.services.items[i]);

        if (bytes_is(bytes_cut(&name, '/'), group)) {
            return true;
        }
    }
    return false;
}

void turnout_add_changed(struct turnout *t, const struct apply_host *h)
{
    for (size_t i = 0; i < h->groups.n; i++) {
        const char *group = h->groups.items[i];

        group_named(t, group)->n_changed += changes_service_of(h, group);
    }
}

void turnout_drop(struct turnout *t, const struct apply_host *h)
{
    for (struct group_turnout *g = t->groups; g < t->groups + t->n; g++) {
        g->n_dropped += changes_service_of(h, g->name);
        decree_assert(g->n_dropped <= g->n_changed);
    }
}

static bool is_deserted(const struct group_turnout *g)
{
    const size_t n_concerned = g->n_dropped == 0 ? g->n_asked : g->n_mute + g->n_changed;

    return 2 * (g->n_mute + g->n_dropped) > n_concerned;
}

const struct group_turnout *turnout_find_deserted(const struct turnout *t)
{
    for (size_t i = 0; i < t->n; i++) {
        if (is_deserted(&t->groups[i])) {
            return &t->groups[i];
        }
    }
    return NULL;
}

void turnout_deinit(struct turnout *t)
{
    for (size_t i = 0; i < t->n; i++) {
        free(t->groups[i].name);
    }
    free(t->groups);
}
