/* The role of a group may read each key that its services name, and the keys below it. Rights are
 * no keys, so they cannot change in the txn of a version: they are granted before its plan, and
 * revoked after its rollout. Each apply compares them anew, and so mends an interrupted apply. */
#include "apply.h"
#include "catalog_keys.h"
#include "groups.h"
#include "scope.h"
#include "secret_marks.h"
#include "table.h"

static bool is_prefix(const char *key)
{
    return key[0] != '\0' && key[strlen(key) - 1] == '/';
}

static json_t *range_of(const char *key)
{
    _cleanup_strbuf_ struct strbuf end = {0};

    if (is_prefix(key)) {
        scope_end(bytes_str(key), &end);
    }
    return v3_keys(bytes_str(key), strbuf_bytes(&end));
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
    json_auto_t *range = range_of(key);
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
        if (is_prefix(key) || json_object_get(keys, below) == NULL) { /* one row for both */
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

    json_decref(a->rights.roles);
    a->rights.roles = json_object();
    a->rights.auth_revision = v3_uint(reply, "auth_revision");
    v3_for_each (role, json_object_get(reply, "roles")) {
        json_object_set(a->rights.roles, v3_text(role, "group"), role);
    }
    return r == 0 ? 0 : read_each_role(a, a->groups);
}

/* Takes the rights of the role off `missing`. */
static void compare_role(struct apply *a, const char *group, json_t *missing, json_t *surplus)
{
    json_auto_t *needed_last = needed_by(site_find_group(&a->last, group));
    const json_t *role = json_object_get(a->rights.roles, group);

    v3_for_each (permission, json_object_get(role, "perm")) {
        take_permission(permission, needed_last, missing, surplus);
    }
    a->rights.needs_root = a->rights.needs_root || role == NULL || json_object_size(missing) > 0;
}

static void compare_group(struct apply *a, const char *group)
{
    json_auto_t *missing = needed_by(site_find_group(&a->site, group)), *surplus = json_object();

    compare_role(a, group, missing, surplus);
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

/* Only root may look at another user. */
int apply_check_user(struct apply *a)
{
    int r = a->rights.needs_root ? rpc_call(a->cli->rpc, V3_READ, "/auth/user/get",
                                       json_pack("{s:s}", "name", "root"), NULL, &a->error)
                                 : 0;

    return r != V3_REFUSED
        ? r
        : err_set(&a->error, r,
              "this version has new groups or permissions, and only root may grant "
              "them. Nothing is written: let root apply it");
}

/* ---- changing ---- */

static int change_right(struct apply *a, const char *group, const char *key, bool grants)
{
    json_t *range = range_of(key);

    if (grants) {
        return rpc_call(a->cli->rpc, V3_READ, "/auth/role/grant",
            json_pack("{s:s+, s:o}", "name", SITE_GROUP_ROLE, group, "perm", range), NULL,
            &a->error);
    }
    json_object_set_new(range, "role", json_sprintf(SITE_GROUP_ROLE "%s", group));
    return rpc_call(a->cli->rpc, V3_WRITE, "/auth/role/revoke", range, NULL, &a->error);
}

static int change_rights_of_kind(
    struct apply *a, const char *group, json_t *keys, bool grants, bool are_prefixes)
{
    const json_t *unused;
    const char *key;
    int r = 0;

    json_object_foreach(keys, key, unused)
    {
        if (r == 0 && is_prefix(key) == are_prefixes) {
            r = change_right(a, group, key, grants);
        }
    }
    return r;
}

/* A host that may read "/a/" alone takes the key "/a" for missing. So the permission for the key
 * comes first, and goes last. has_hosts: only for groups with hosts. */
static int change_rights(struct apply *a, json_t *all, bool grants, bool has_hosts)
{
    const char *group;
    json_t *keys;
    int r = 0;

    json_object_foreach(all, group, keys)
    {
        if (r == 0 && (!has_hosts || apply_group_has_hosts(a, group))) {
            r = change_rights_of_kind(a, group, keys, grants, !grants);
            r = r != 0 ? r : change_rights_of_kind(a, group, keys, grants, grants);
        }
    }
    return r;
}

bool apply_awaits_grant(const struct apply *a, const char *group)
{
    return !a->rights.has_granted && json_object_get(a->rights.grants, group) != NULL &&
        apply_group_has_hosts(a, group);
}

int apply_grant_early(struct apply *a)
{
    a->rights.has_granted = true;
    return change_rights(a, a->rights.grants, true, true);
}

int apply_mark_secrets(struct apply *a)
{
    int r = 0;

    v3_for_each (mark, a->new_marks) {
        r = r != 0 ? r : secret_marks_add(a->cli->rpc, json_string_value(mark), &a->error);
    }
    return r != 0 ? r : json_array_clear(a->new_marks);
}

/* A group with missing rights may also be the half-made group of an interrupted apply. */
static int ensure_groups(struct apply *a)
{
    int r = 0;

    for (size_t i = 0; i < a->site.n_groups && r == 0; i++) {
        const char *group = a->site.groups[i].name;
        const bool is_new = json_object_get(a->rights.roles, group) == NULL;

        if (is_new || json_object_get(a->rights.grants, group) != NULL) {
            r = groups_ensure(a->cli->rpc, group, &a->error);
        }
    }
    return r;
}

/* Another apply may have lent a right for its plan, and taken it back since. */
static int renew_roles(struct apply *a)
{
    json_auto_t *status = NULL;
    const int r = rpc_call(a->cli->rpc, V3_READ, "/auth/status", json_object(), &status, &a->error);

    return r != 0 || v3_uint(status, "authRevision") == a->rights.auth_revision ? r : read_roles(a);
}

int apply_grant(struct apply *a)
{
    json_auto_t *grants = json_object();
    int r = renew_roles(a);

    r = r != 0 ? r : ensure_groups(a);
    if (r != 0) {
        return r;
    }
    for (size_t i = 0; i < a->site.n_groups; i++) {
        json_auto_t *surplus = json_object();
        json_t *missing = needed_by(&a->site.groups[i]);

        json_object_set_new(grants, a->site.groups[i].name, missing);
        compare_role(a, a->site.groups[i].name, missing, surplus);
    }
    r = apply_mark_secrets(a);
    return r != 0 ? r : change_rights(a, grants, true, false);
}

int apply_revoke(struct apply *a, bool is_written)
{
    json_t *rights = is_written ? a->rights.revocations
        : a->rights.has_granted ? a->rights.grants
                                : NULL;
    json_auto_t *request = NULL, *reply = NULL;
    int r;

    if (json_object_size(rights) == 0) {
        return 0;
    }
    /* As a write, so that it also happens after Ctrl-C. */
    request = v3_keys(BYTES_LITERAL(VERSIONS_HEAD), (struct bytes){0});
    r = rpc_call(a->cli->rpc, V3_WRITE, "/kv/range", json_incref(request), &reply, &a->error);
    /* A later version may need the rights. */
    return r != 0 ||
            v3_int(json_array_get(json_object_get(reply, "kvs"), 0), "mod_revision") !=
                (is_written ? a->result.revision : a->head->revision)
        ? r
        : change_rights(a, rights, false, !is_written);
}
