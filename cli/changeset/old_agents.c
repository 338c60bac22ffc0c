/* A release is compatible only with the release before it. An older agent could misread a version
 * without any error, so an apply stops while such an agent runs on a host that the version
 * concerns. A rollback must not wait for an upgrade, and only warns. */
#include "stages.h"

#define OLDEST_AGENT "0.9.0"

static bool is_concerned(const struct changeset *c, const char *host)
{
    const struct texts groups = snapshot_groups_of(c->store, host);

    for (size_t i = 0; i < groups.n; i++) {
        const struct site_group *group = site_find_group(&c->site, groups.items[i]);

        if (group != NULL && (changeset_concerns_all(c) || changeset_concerns_group(c, group))) {
            return true;
        }
    }
    return false;
}

static bool runs_old_agent(const struct host_record *host)
{
    if (!host->is_alive || !host->head.takes_site) {
        return false;
    }
    return strverscmp(host->head.version, OLDEST_AGENT) < 0;
}

int old_agents_check(struct changeset *c)
{
    _cleanup_free_ char *names = NULL;
    struct texts old = {0};

    if (!c->is_changed) {
        return 0;
    }
    for (size_t i = 0; i < c->store->fleet.n; i++) {
        const struct host_record *host = c->store->fleet.hosts[i];

        if (runs_old_agent(host) && is_concerned(c, host->head.name)) {
            texts_add(&c->memory, &old, host->head.name);
        }
    }
    if (old.n == 0) {
        return 0;
    }
    names = texts_brief(old);
    if (c->policy.awaits_upgrades) {
        return refuse(c,
            "the agent is older than " OLDEST_AGENT " on %s, and could misread this version. "
            "Nothing is written: upgrade it, one release at a time",
            names);
    }
    notice_warning(c,
        "the agent is older than " OLDEST_AGENT " on %s, and may misread this version; upgrade it",
        names);
    return 0;
}
