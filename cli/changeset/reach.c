/* Finds out which groups a version concerns: the groups with changed services, permissions or
 * values. The hosts of all other groups have no work with it. */
#include "stages.h"

bool changeset_changes_group(const struct changeset *c, const struct site_group *g)
{
    return !json_equal(snapshot_group(c->store, g->name)->current, g->current);
}

bool changeset_concerns_all(const struct changeset *c)
{
    return c->store->reach.has_gone_back || c->signing.renews;
}

static bool sees_key(const struct changeset *c, const struct site_group *g, struct bytes key)
{
    const struct layered_key k = layered_key_parse(key);

    if (k.host.len > 0) {
        const struct membership *h = snapshot_host(c->store, k.host);

        return h != NULL && texts_have(h->groups, g->name);
    }
    return k.group.len > 0 ? bytes_is(k.group, g->name) : site_group_reader(g, key) != NULL;
}

bool changeset_concerns_group(const struct changeset *c, const struct site_group *g)
{
    /* A rollback concerns each group that has had a version since the target, even if its files
     * are equal. Such a version may have overwritten an edit by hand, as with --repair. */
    if (c->policy.goes_back && snapshot_group(c->store, g->name)->changed_at > c->back.revision) {
        return true;
    }
    if (changeset_changes_group(c, g) || role_changes_find(c->roles, g->name).grants.n > 0) {
        return true;
    }
    for (size_t i = 0; i < c->writes.n; i++) {
        if (sees_key(c, g, c->writes.entries[i].key)) {
            return true;
        }
    }
    return false;
}

struct texts changeset_touched(const struct changeset *c, bool asks_all, struct arena *memory)
{
    const bool touches_all = asks_all || c->secrets.new_marks.n > 0;
    struct texts touched = {0};

    for (const struct site_group *g = c->site.groups; g < c->site.groups + c->site.n_groups; g++) {
        if (touches_all || changeset_concerns_group(c, g)) {
            texts_add(memory, &touched, g->name);
        }
    }
    snapshot_for_each_group (g, c->store) {
        const bool is_removed = g->current != NULL && site_find_group(&c->site, g->name) == NULL;
        const bool must_read = g->is_listed && changeset_concerns_all(c);

        if ((is_removed || must_read) && !texts_have(touched, g->name)) {
            texts_add(memory, &touched, g->name);
        }
    }
    return touched;
}

struct texts changeset_redefined(
    const struct changeset *c, const struct site_group *g, struct arena *memory)
{
    const struct site_group *last = site_find_group(&c->store->last, g->name);
    json_t *before = last != NULL ? last->digests : NULL, *digest;
    struct texts services = {0};
    const char *service;

    json_object_foreach(g->digests, service, digest)
    {
        if (!json_equal(json_object_get(before, service), digest)) {
            texts_add(memory, &services, service);
        }
    }
    json_object_foreach(before, service, digest)
    {
        if (json_object_get(g->digests, service) == NULL) {
            texts_add(memory, &services, service);
        }
    }
    return services;
}

static bool reads_written_key(const struct changeset *c, const char *group, const json_t *scopes)
{
    for (const struct tree_entry *e = c->writes.entries; e < c->writes.entries + c->writes.n; e++) {
        const struct bytes layer = layered_key_parse(e->key).group;

        if (layer.len > 0 && !bytes_is(layer, group)) {
            continue;
        }
        v3_for_each (scope, scopes) {
            if (site_scope_covers(json_string_value(scope), e->key)) {
                return true;
            }
        }
    }
    return false;
}

struct texts changeset_changed_services(const struct changeset *c, struct arena *memory)
{
    enum { SERVICES_MAX = 100 }; /* keeps records small, since each command reads all of them */
    struct texts names = {0}, all = {0};

    for (const struct site_group *g = c->site.groups; g < c->site.groups + c->site.n_groups; g++) {
        const struct texts redefined = changeset_redefined(c, g, memory);
        const char *service;
        json_t *scopes;

        json_object_foreach(g->keys, service, scopes)
        {
            _cleanup_free_ char *name = xasprintf("%s/%s", g->name, service);

            if (names.n > SERVICES_MAX) {
                texts_add(memory, &all, "*");
                return all;
            }
            if (texts_have(redefined, service) || reads_written_key(c, g->name, scopes)) {
                texts_add(memory, &names, name);
            }
        }
    }
    return names;
}
