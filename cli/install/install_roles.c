/* Chooses the hosts that become members, and the agents that a terminal is offered as members.
 *
 * A cluster should have one member or three, since two are worse than one. A member gets all
 * secrets. So a run that adds hosts promotes only listed agents, and any other promotion needs the
 * answer of a person. */
#include "alloc.h"
#include "install_plan.h"

bool install_has_joined(const struct install_host *h)
{
    return h->role == INSTALL_AGENT || h->role == INSTALL_MEMBER;
}

bool install_makes_member(const struct host_plan *h)
{
    return h->needs[STEP_FOUND] || h->needs[STEP_JOIN_MEMBER];
}

const struct install_host *install_choose_seed(const struct install_wish *w)
{
    const struct install_host *seed = NULL;

    for (size_t i = 0; i < w->n_hosts; i++) {
        const bool needs_another = seed == NULL || strcmp(seed->stopped, "decreed") == 0;

        if (w->hosts[i].role == INSTALL_MEMBER && !w->hosts[i].is_uninstalled && needs_another) {
            seed = &w->hosts[i];
        }
    }
    return seed;
}

bool install_has_cluster(const struct install_wish *w)
{
    return w->cluster.id[0] != '\0' || install_choose_seed(w) != NULL;
}

/* With the joining members. A cluster in an unfinished upgrade may not answer. */
static size_t count_members(const struct install_plan *p)
{
    const struct install_cluster *c = &p->wish->cluster;
    size_t n = 0;

    for (size_t i = 0; i < c->n_members; i++) {
        n += c->members[i].is_voter;
    }
    install_for_each (h, p) {
        n += h->host->role == INSTALL_JOINING;
        n += h->host->role == INSTALL_MEMBER && c->n_members == 0;
    }
    return n;
}

static bool is_candidate(const struct host_plan *h)
{
    return h->host->role != INSTALL_MEMBER && !install_makes_member(h);
}

static size_t count_missing_members(const struct install_plan *p)
{
    const size_t n_members = count_members(p);
    size_t n_candidates = 0;
    bool may_promote = p->wish->wants_three_members || n_members == 2;

    if (n_members >= INSTALL_MEMBERS_WANTED) {
        return 0;
    }
    install_for_each (h, p) {
        n_candidates += is_candidate(h);
        may_promote = may_promote || !install_has_joined(h->host);
    }
    if (may_promote && n_members + n_candidates >= INSTALL_MEMBERS_WANTED) {
        return INSTALL_MEMBERS_WANTED - n_members;
    }
    return n_members == 0 ? 1 : 0;
}

void install_choose_roles(struct install_plan *p)
{
    size_t n_missing = count_missing_members(p);
    bool needs_founder = !install_has_cluster(p->wish);

    if (needs_founder || p->wish->cluster.n_members > 0) {
        p->n_members = count_members(p) + n_missing;
    }
    install_for_each (h, p) {
        if (is_candidate(h) && n_missing > 0) {
            h->needs[needs_founder ? STEP_FOUND : STEP_JOIN_MEMBER] = true;
            needs_founder = false;
            n_missing--;
        }
        h->needs[STEP_JOIN_AGENT] = is_candidate(h) && h->host->role == INSTALL_NEW;
    }
}

/* ---- the offer ---- */

static bool is_unlisted_agent(const struct install_plan *p, const struct known_host *known)
{
    install_for_each (h, p) {
        if (strcmp(h->host->name, known->name) == 0) {
            return false;
        }
    }
    return known->is_alive && install_find_member(&p->wish->cluster, known->name) == NULL;
}

/* Adds the agents for which the user has once given a name for ssh, or else all other agents. */
static void add_unlisted(const struct install_plan *p, bool is_named, struct install_offer *o)
{
    const struct install_cluster *c = &p->wish->cluster;

    for (size_t i = 0; i < c->n_hosts && o->targets.n < o->n_seats; i++) {
        const struct bytes named = install_answer(p->wish->ssh_names, c->hosts[i].name);
        _cleanup_free_ char *target = NULL;

        if (!is_unlisted_agent(p, &c->hosts[i]) || (named.len > 0) != is_named) {
            continue;
        }
        target =
            is_named ? xstrndup((const char *)named.data, named.len) : xstrdup(c->hosts[i].name);
        texts_add(p->memory, &o->targets, target);
        texts_add(p->memory, &o->unlisted, target);
    }
}

/* A name from the store is only printed: it must not choose where ssh and sudo's password go. */
struct install_offer install_find_offer(const struct install_plan *p)
{
    struct install_offer o = {0};

    if (p->n_members == 0 || p->n_members >= INSTALL_MEMBERS_WANTED) {
        return o;
    }
    o.n_seats = INSTALL_MEMBERS_WANTED - p->n_members;
    install_for_each (h, p) {
        if (is_candidate(h) && o.targets.n < o.n_seats) {
            texts_add(p->memory, &o.targets, h->host->target);
        }
    }
    add_unlisted(p, true, &o);
    o.is_complete = o.targets.n == o.n_seats;
    add_unlisted(p, false, &o);
    return o;
}
