/* Compares the roles of groups with the site. A group may read each key that its services name, and
 * the keys below it. A deployer may change only permissions for keys that the deployer may read. */
#include "apply.h"
#include "catalog_keys.h"
#include "groups.h"
#include "scope.h"
#include "secret_marks.h"
#include "selection.h"
#include "table.h"
#include "user_name.h"

bool right_is_prefix(const char *key)
{
    return key[0] != '\0' && key[strlen(key) - 1] == '/';
}

json_t *right_range(const char *key)
{
    _cleanup_strbuf_ struct strbuf end = {0};

    if (right_is_prefix(key)) {
        scope_end(bytes_str(key), &end);
    }
    return v3_keys(bytes_str(key), strbuf_bytes(&end));
}

void rights_add(json_t *all, const char *group, const char *key)
{
    if (json_object_get(all, group) == NULL) {
        json_object_set_new(all, group, json_object());
    }
    json_object_set_new(json_object_get(all, group), key, json_true());
}

/* ---- comparing ---- */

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

/* `decree catalog allow` also grants rights to announce, so only those of the last version end. */
static void take_permission(
    const json_t *permission, const json_t *needed_last, json_t *missing, json_t *surplus)
{
    _cleanup_free_ char *key = NULL;
    struct bytes start = v3_bytes(permission, "key", &key);
    json_auto_t *range = right_range(key);
    const char *type = v3_text(permission, "permType");

    if (strcmp(v3_text(range, "range_end"), v3_text(permission, "range_end")) == 0 &&
        strcmp(type, "WRITE") != 0 && json_object_del(missing, key) < 0 &&
        strcmp(type, "READWRITE") != 0 &&
        (key[0] == '/' || json_object_get(needed_last, key) != NULL) &&
        !bytes_starts_with(start, BYTES_LITERAL(SITE_GROUP_VALUES))) {
        json_object_set_new(surplus, key, json_true());
    }
}

static void add_rights(
    struct apply *a, json_t *all, const char *action, const char *group, json_t *keys)
{
    const json_t *unused;
    const char *key;

    json_object_foreach(keys, key, unused)
    {
        _cleanup_free_ char *below = scope_below(key);
        const bool announces = bytes_starts_with(bytes_str(key), BYTES_LITERAL(CATALOG_ANNOUNCE));
        const char *right = announces ? "announce" : "read";
        _cleanup_free_ char *name = announces
            ? xstrndup(key + strlen(CATALOG_ANNOUNCE), strlen(key) - strlen(CATALOG_ANNOUNCE "/"))
            : xstrdup(key);

        json_object_set(all, group, keys);
        if (right_is_prefix(key) || json_object_get(keys, below) == NULL) { /* one row for both */
            json_array_append_new(a->result.rights,
                json_pack("{s:s, s:s, s:s}", "action", action, "group", group, right, name));
            strbuf_printf(&a->result.text, "%-8s group %s: %s %s\n", action, group, right, name);
        }
    }
}

/* Members of 0.2.0 lack the call for all roles, and a very long reply is refused. */
static int read_each_role(struct apply *a, const json_t *groups)
{
    v3_for_each (group, groups) {
        json_auto_t *role = NULL;
        const int r = rpc_call(a->cli->rpc, V3_READ, "/auth/role/get",
            json_pack("{s:s+}", "role", SITE_GROUP_ROLE, json_string_value(group)), &role,
            &a->error);

        if (r != 0) {
            return r;
        }
        json_object_set(a->rights.roles, json_string_value(group), role);
    }
    return 0;
}

static int read_roles(struct apply *a)
{
    json_auto_t *reply = NULL;
    const int r = rpc_call(
        a->cli->rpc, V3_READ, "/site/roles", json_pack("{s:O}", "groups", a->groups), &reply, NULL);
    _cleanup_free_ char *user = user_name_in_roles(reply);

    if (user[0] != '\0') {
        a->record.user = text_keep(&a->memory, user);
    }
    json_decref(a->rights.roles);
    a->rights.roles = json_object();
    a->rights.auth_revision = v3_uint(reply, "auth_revision");
    v3_for_each (role, json_object_get(reply, "roles")) {
        json_object_set(a->rights.roles, v3_text(role, "group"), role);
    }
    return r == 0 ? 0 : read_each_role(a, a->groups);
}

/* ---- secrets ---- */

/* For any name of a host. */
static bool may_show(const char *right, struct bytes key)
{
    const struct bytes all = bytes_str(right);
    const size_t len = bytes_find(all, BYTES_LITERAL(SITE_HOST_WORD), 0);

    if (len == all.len && !right_is_prefix(right)) {
        return bytes_eq(key, all);
    }
    return bytes_starts_with(key, bytes_make(right, len));
}

static bool shows_new_secret(const struct apply *a, const struct site_group *g, const char *right)
{
    for (size_t i = 0; i < a->writes.n; i++) {
        const struct tree_entry *e = &a->writes.entries[i];

        if (e->is_deleted || !may_show(right, e->key)) {
            continue;
        }
        if (secret_is_marked(strbuf_bytes(&a->marks), e->key) &&
            (g == NULL || site_group_reader(g, e->key) == NULL)) {
            return true;
        }
    }
    return false;
}

/* With only "/a/" left, a host would take the key "/a" for missing, and might render without it. */
static void add_leak(struct apply *a, const char *group, const char *key, const json_t *surplus)
{
    _cleanup_free_ char *below = scope_below(key);

    rights_add(a->rights.leaks, group, key);
    if (json_object_get(surplus, below) != NULL) {
        rights_add(a->rights.leaks, group, below);
    }
}

/* ---- the permissions of the user ---- */

/* The store checks the permissions for both branches of a txn, and runs only the first. */
static bool may_read(struct apply *a, const char *key)
{
    const char *word = strstr(key, SITE_HOST_WORD);
    _cleanup_free_ char *start = xstrndup(key, word != NULL ? (size_t)(word - key) : strlen(key));
    json_t *range = selection_keys((struct selection){start, word != NULL || right_is_prefix(key)});

    return rpc_call(a->cli->rpc, V3_READ, "/kv/txn",
               json_pack("{s:[{s:o}]}", "failure", "request_range", range), NULL,
               NULL) != V3_REFUSED;
}

static bool is_foreign(struct apply *a, const char *key)
{
    json_t *known = a->rights.foreign;

    if (json_object_get(known, "/") == NULL) {
        json_object_set_new(known, "/", json_boolean(!may_read(a, "/")));
    }
    if (key[0] != '/' || !field_flag(known, "/")) {
        return false;
    }
    if (json_object_get(known, key) == NULL) {
        json_object_set_new(known, key, json_boolean(!may_read(a, key)));
    }
    return field_flag(known, key);
}

/* Most deployers may read "/web/", but not the key "/web". The site has no value there, or they
 * could not apply it. So that permission can wait for root. */
static void drop_unused_keys(struct apply *a, json_t *keys)
{
    const json_t *unused;
    const char *key;
    void *next;

    json_object_foreach_safe(keys, next, key, unused)
    {
        _cleanup_free_ char *below = scope_below(key);

        if (is_foreign(a, key) && !is_foreign(a, below)) {
            json_object_del(keys, key);
        }
    }
}

static bool has_foreign_key(struct apply *a, json_t *keys)
{
    const json_t *unused;
    const char *key;

    json_object_foreach(keys, key, unused)
    {
        if (is_foreign(a, key)) {
            return true;
        }
    }
    return false;
}

/* ---- roles ---- */

/* Returns the missing permissions, the caller's. */
static json_t *compare_role(struct apply *a, const char *group, json_t *ret_surplus)
{
    const struct site_group *g = site_find_group(&a->site, group);
    const json_t *role = json_object_get(a->rights.roles, group), *unused;
    json_auto_t *needed_last = needed_by(site_find_group(&a->last, group));
    json_t *missing = needed_by(g);
    const char *key;

    v3_for_each (permission, json_object_get(role, "perm")) {
        take_permission(permission, needed_last, missing, ret_surplus);
    }
    drop_unused_keys(a, missing);
    drop_unused_keys(a, ret_surplus);
    json_object_del(a->rights.leaks, group);
    json_object_foreach(ret_surplus, key, unused)
    {
        if (shows_new_secret(a, g, key)) {
            add_leak(a, group, key, ret_surplus);
        }
    }
    if (role == NULL || has_foreign_key(a, missing) ||
        has_foreign_key(a, json_object_get(a->rights.leaks, group))) {
        a->rights.needs_root = true;
    }
    return missing;
}

static void compare_group(struct apply *a, const char *group)
{
    json_auto_t *surplus = json_object(), *missing = compare_role(a, group, surplus);

    add_rights(a, a->rights.grants, "grant", group, missing);
    add_rights(a, a->rights.revocations, "revoke", group, surplus);
}

int apply_compare_rights(struct apply *a)
{
    const int r = read_roles(a);

    if (r != 0) {
        return r;
    }
    for (size_t i = 0; i < a->site.n_groups; i++) {
        compare_group(a, a->site.groups[i].name);
    }
    v3_for_each (group, a->groups) {
        if (site_find_group(&a->site, json_string_value(group)) == NULL) {
            compare_group(a, json_string_value(group));
        }
    }
    return 0;
}

/* Another apply may have lent a right for its plan, and taken it back since. */
int apply_renew_rights(struct apply *a, json_t *ret_grants)
{
    json_auto_t *status = NULL;
    int r = rpc_call(a->cli->rpc, V3_READ, "/auth/status", json_object(), &status, &a->error);

    if (r == 0 && v3_uint(status, "authRevision") != a->rights.auth_revision) {
        r = read_roles(a);
    }
    for (size_t i = 0; i < a->site.n_groups && r == 0; i++) {
        const char *group = a->site.groups[i].name;
        json_auto_t *surplus = json_object();

        json_object_set_new(ret_grants, group, compare_role(a, group, surplus));
    }
    return r;
}

/* Only root may look at another user. */
int apply_check_user(struct apply *a)
{
    int r;

    if (!a->rights.needs_root) {
        return 0;
    }
    r = rpc_call(a->cli->rpc, V3_READ, "/auth/user/get", json_pack("{s:s}", "name", "root"), NULL,
        &a->error);
    if (r != V3_REFUSED) {
        return r;
    }
    return err_set(&a->error, r,
        "this version has new groups, or permissions for keys that you may not read, and only root "
        "may grant them. Nothing is written");
}
