/* Compares the roles of groups with the site. A group may read each key that its services name, and
 * the keys below it. A deployer may change only permissions for keys that the deployer may read. */
#include "fleet_keys.h"
#include "scope.h"
#include "stages.h"

/* The missing permissions of a group, and its surplus permissions. Both are sets of the form
 * {KEY: true}. */
struct gap {
    json_t *missing, *surplus;
};

static void gap_deinit(struct gap *gap)
{
    json_decref(gap->missing);
    json_decref(gap->surplus);
}

#define set_for_each(key, set)                                                                     \
    for (const char *(key) = json_object_iter_key(json_object_iter(set)); (key) != NULL;           \
        (key) = json_object_iter_key(json_object_iter_next(set, json_object_key_to_iter(key))))

/* ---- the role and the site ---- */

static json_t *needed_by(const struct site_group *g)
{
    json_t *ret = json_object(), *keys;
    const char *service;

    json_object_foreach(g != NULL ? g->keys : NULL, service, keys)
    {
        v3_for_each (key, keys) {
            _cleanup_free_ char *below = scope_below(json_string_value(key));

            json_object_set_new(ret, json_string_value(key), json_true());
            json_object_set_new(ret, below, json_true());
        }
    }
    return ret;
}

/* Returns whether the permission covers a single key or a whole prefix. Root may have granted
 * any other range by hand, and an apply leaves such a range alone. */
static bool is_key_or_prefix(const struct permission *p)
{
    _cleanup_strbuf_ struct strbuf end = {0};

    if (permission_is_prefix((const char *)p->key.data)) {
        scope_end(p->key, &end);
    }
    return bytes_eq(strbuf_bytes(&end), p->range_end);
}

/* Removes a permission of the role from gap.missing, or adds it to gap.surplus. `decree catalog
 * allow` also grants permissions to announce, so such a permission is surplus only if the last
 * version has needed it. */
static void take_permission(const struct permission *p, const json_t *needed_last, struct gap gap)
{
    const char *key = (const char *)p->key.data;

    if (!p->reads || !is_key_or_prefix(p)) {
        return;
    }
    if (json_object_get(gap.missing, key) != NULL) {
        if (!p->is_half) {
            (void)json_object_del(gap.missing, key);
        }
        return;
    }
    if (p->writes || bytes_starts_with(p->key, BYTES_LITERAL(SITE_GROUP_VALUES))) {
        return;
    }
    if (key[0] == '/' || json_object_get(needed_last, key) != NULL) {
        json_object_set_new(gap.surplus, key, json_true());
    }
}

/* `decree hosts grant --group` grants a prefix and its top key for local services, which no site
 * names. Only that command also lets a group write the rollouts of the prefix. */
static void spare_grant_of_root(const struct permission *p, json_t *surplus)
{
    if (!p->writes || !bytes_starts_with(p->key, BYTES_LITERAL(FLEET_ROLLOUTS "/"))) {
        return;
    }
    const char *prefix = (const char *)p->key.data + strlen(FLEET_ROLLOUTS);

    if (permission_is_prefix(prefix)) {
        (void)json_object_del(surplus, prefix);
        (void)json_object_deln(surplus, prefix, strlen(prefix) - 1);
    }
}

static struct gap gap_of(const struct changeset *c, const char *group)
{
    const struct group_state *state = snapshot_group(c->store, group);
    json_auto_t *needed_last = needed_by(site_find_group(&c->store->last, group));
    const struct gap gap = {needed_by(site_find_group(&c->site, group)), json_object()};

    for (size_t i = 0; i < state->n_permissions; i++) {
        take_permission(&state->permissions[i], needed_last, gap);
    }
    for (size_t i = 0; i < state->n_permissions; i++) {
        spare_grant_of_root(&state->permissions[i], gap.surplus);
    }
    return gap;
}

/* The groups of the site, and then the other groups. */
static struct texts list_groups(const struct changeset *c, struct arena *memory)
{
    struct texts names = {0};

    for (size_t i = 0; i < c->site.n_groups; i++) {
        texts_add(memory, &names, c->site.groups[i].name);
    }
    snapshot_for_each_group (g, c->store) {
        if (g->is_listed && site_find_group(&c->site, g->name) == NULL) {
            texts_add(memory, &names, g->name);
        }
    }
    return names;
}

/* ---- the permissions of the user ---- */

static bool is_foreign(const struct changeset *c, const char *key)
{
    return key[0] == '/' && !snapshot_may_read(c->store, key);
}

static void need_permissions(const struct changeset *c, json_t *keys, struct needs *ret)
{
    set_for_each (key, keys) {
        _cleanup_free_ char *below = scope_below(key);

        if (key[0] == '/') {
            need_permission(ret, c->store, key);
            need_permission(ret, c->store, below);
        }
    }
}

void changeset_need_roles(const struct changeset *c, struct needs *ret)
{
    _cleanup_arena_ struct arena memory = {0};
    const struct texts groups = list_groups(c, &memory);

    ret->roles = !c->store->has_roles;
    for (size_t i = 0; i < groups.n && c->store->has_roles; i++) {
        _cleanup_(gap_deinit) struct gap gap = gap_of(c, groups.items[i]);

        need_permissions(c, gap.missing, ret);
        need_permissions(c, gap.surplus, ret);
    }
}

/* Returns the keys whose permissions this apply changes. Most deployers may read a prefix such as
 * "/web/", but not the key "/web" itself, so this key is left out for them. This does no harm: if
 * the site had a value for "/web", this user could not apply it. Root's next apply changes the
 * permission. */
static struct texts list_used_keys(const struct changeset *c, json_t *keys, struct arena *memory)
{
    struct texts used = {0};

    set_for_each (key, keys) {
        _cleanup_free_ char *below = scope_below(key);

        if (!is_foreign(c, key) || is_foreign(c, below)) {
            texts_add(memory, &used, key);
        }
    }
    return used;
}

static bool has_foreign_key(const struct changeset *c, struct texts keys)
{
    for (size_t i = 0; i < keys.n; i++) {
        if (is_foreign(c, keys.items[i])) {
            return true;
        }
    }
    return false;
}

/* ---- secrets ---- */

/* Returns whether this permission could show the key to some host. A permission with the
 * placeholder for a host's name counts for any name. */
static bool may_show(const char *permission, struct bytes key)
{
    const struct bytes all = bytes_str(permission);
    const size_t len = bytes_find(all, BYTES_LITERAL(SITE_HOST_WORD), 0);

    if (len == all.len && !permission_is_prefix(permission)) {
        return bytes_eq(key, all);
    }
    return bytes_starts_with(key, bytes_make(permission, len));
}

static bool shows_new_secret(const struct changeset *c, const char *group, const char *permission)
{
    const struct site_group *g = site_find_group(&c->site, group);

    for (const struct tree_entry *e = c->writes.entries; e < c->writes.entries + c->writes.n; e++) {
        if (e->is_deleted || !may_show(permission, e->key) || !is_secret(c, e->key)) {
            continue;
        }
        if (g == NULL || site_group_reader(g, e->key) == NULL) {
            return true;
        }
    }
    return false;
}

/* Finds the revocations that must precede a new secret. If the key "/a" is revoked early, the
 * prefix "/a/" is too. With only the prefix left, a host would treat the key as missing, and might
 * render its files without it. */
static void find_leaks(const struct changeset *c, struct role_change *change, struct arena *memory)
{
    for (size_t i = 0; i < change->revocations.n; i++) {
        const char *key = change->revocations.items[i];
        _cleanup_free_ char *below = scope_below(key);

        if (!shows_new_secret(c, change->group, key)) {
            continue;
        }
        if (!texts_have(change->leaks, key)) {
            texts_add(memory, &change->leaks, key);
        }
        if (texts_have(change->revocations, below) && !texts_have(change->leaks, below)) {
            texts_add(memory, &change->leaks, below);
        }
    }
}

/* ---- all roles ---- */

struct role_changes changeset_compare_roles(const struct changeset *c, struct arena *memory)
{
    const struct texts groups = list_groups(c, memory);
    struct role_changes changes = {
        .all = arena_calloc(memory, groups.n + 1, sizeof(*changes.all)), .n = groups.n};

    for (size_t i = 0; i < groups.n; i++) {
        _cleanup_(gap_deinit) struct gap gap = gap_of(c, groups.items[i]);
        struct role_change *change = &changes.all[i];

        change->group = groups.items[i];
        change->grants = list_used_keys(c, gap.missing, memory);
        change->revocations = list_used_keys(c, gap.surplus, memory);
        find_leaks(c, change, memory);
        changes.needs_root |= !snapshot_group(c->store, change->group)->has_role;
        changes.needs_root |= has_foreign_key(c, change->grants);
        changes.needs_root |= has_foreign_key(c, change->leaks);
    }
    return changes;
}

struct role_change role_changes_find(struct role_changes changes, const char *group)
{
    for (size_t i = 0; i < changes.n; i++) {
        if (strcmp(changes.all[i].group, group) == 0) {
            return changes.all[i];
        }
    }
    return (struct role_change){.group = group};
}
