/* Changes the roles of groups, as apply_rights.c has found it necessary. Permissions are no keys,
 * so they cannot change in the txn of a version:
 *
 *     before the plan    grant, so that the hosts can test the version
 *                        revoke what would show them a new secret; the plan has its value already
 *     before the write   the same for all groups, since another command may have changed a role
 *     afterwards         revoke the rest; or undo all this, if nothing is written
 *
 * Each apply compares the roles anew, and so repairs them after an interrupted apply. */
#include "apply.h"
#include "groups.h"
#include "secret_marks.h"

enum direction { GRANT, REVOKE };

static int send_change(struct apply *a, enum direction d, const char *group, const char *key)
{
    json_t *range = right_range(key);
    int r;

    if (d == GRANT) {
        return rpc_call(a->cli->rpc, V3_READ, "/auth/role/grant",
            json_pack("{s:s+, s:o}", "name", SITE_GROUP_ROLE, group, "perm", range), NULL,
            &a->error);
    }
    json_object_set_new(range, "role", json_sprintf(SITE_GROUP_ROLE "%s", group));
    r = rpc_call(a->cli->rpc, V3_READ, "/auth/role/revoke", range, NULL, &a->error);
    return r == V3_REFUSED && a->error.cause == DECREE_EPERMISSION_NOT_GRANTED ? 0 : r;
}

/* A host that may read "/a/" alone takes the key "/a" for missing. So the permission for the key
 * comes first, and goes last. The caller's. */
static json_t *in_order(json_t *keys, enum direction d)
{
    json_t *list = json_array();
    const json_t *unused;
    const char *key;

    json_object_foreach(keys, key, unused)
    {
        const bool is_first = right_is_prefix(key) == (d == REVOKE);

        json_array_insert_new(list, is_first ? 0 : json_array_size(list), json_string(key));
    }
    return list;
}

/* A denial stops no other change. `done` gets the changes that may have happened. If it is NULL,
 * they leave `keys` instead. */
static int change_role(
    struct apply *a, enum direction d, const char *group, json_t *keys, json_t *done)
{
    json_auto_t *list = in_order(keys, d);
    int outcome = 0;

    v3_for_each (key, list) {
        const int r = send_change(a, d, group, json_string_value(key));

        if (r == V3_REFUSED) {
            outcome = r;
            continue;
        }
        if (done != NULL) {
            rights_add(done, group, json_string_value(key));
        }
        if (r != 0) {
            return r;
        }
        if (done == NULL) {
            json_object_del(keys, json_string_value(key));
        }
    }
    return outcome;
}

static int change_roles(struct apply *a, enum direction d, json_t *all, json_t *done)
{
    const char *group;
    json_t *keys;
    int outcome = 0;

    json_object_foreach(all, group, keys)
    {
        const int r = change_role(a, d, group, keys, done);

        if (r != 0 && r != V3_REFUSED) {
            return r;
        }
        outcome = r != 0 ? r : outcome;
    }
    return outcome;
}

static int prepare_roles(struct apply *a, json_t *grants)
{
    struct apply_rights *rights = &a->rights;
    int r = change_roles(a, GRANT, grants, rights->granted);

    r = r != 0 ? r : change_roles(a, REVOKE, rights->leaks, rights->revoked);
    if (r == V3_REFUSED && a->error.cause == DECREE_EPERMISSION_DENIED) {
        rights->needs_root = true;
        return err_set(&a->error, r,
            "this version changes the permissions of groups, and the store lets only root do that, "
            "as before release 0.6.0. Nothing is written");
    }
    return r;
}

/* ---- before the plan ---- */

bool apply_would_leak(const struct apply *a)
{
    return !a->rights.is_prepared && json_object_size(a->rights.leaks) > 0;
}

bool apply_awaits_grant(const struct apply *a, const char *group)
{
    if (a->rights.is_prepared || !apply_group_has_hosts(a, group)) {
        return false;
    }
    return json_object_get(a->rights.grants, group) != NULL;
}

int apply_grant_early(struct apply *a)
{
    json_auto_t *grants = json_object();
    const char *group;
    json_t *keys;

    json_object_foreach(a->rights.grants, group, keys)
    {
        if (apply_group_has_hosts(a, group)) {
            json_object_set(grants, group, keys);
        }
    }
    a->rights.is_prepared = true;
    return prepare_roles(a, grants);
}

/* ---- before the write ---- */

int apply_mark_secrets(struct apply *a)
{
    int r = 0;

    v3_for_each (mark, a->new_marks) {
        r = r != 0 ? r : secret_marks_add(a->cli->rpc, json_string_value(mark), &a->error);
    }
    return r != 0 ? r : json_array_clear(a->new_marks);
}

/* A group with missing permissions may be the half-made group of an interrupted apply. Only root
 * can complete it. */
static int ensure_group(struct apply *a, const char *group)
{
    const bool is_new = json_object_get(a->rights.roles, group) == NULL;
    int r;

    if (!is_new && json_object_get(a->rights.grants, group) == NULL) {
        return 0;
    }
    r = groups_ensure(a->cli->rpc, group, &a->error);
    return r == V3_REFUSED && !is_new ? 0 : r;
}

int apply_grant(struct apply *a)
{
    json_auto_t *grants = json_object();
    int r = apply_renew_rights(a, grants);

    for (size_t i = 0; i < a->site.n_groups && r == 0; i++) {
        r = ensure_group(a, a->site.groups[i].name);
    }
    r = r != 0 ? r : apply_mark_secrets(a);
    return r != 0 ? r : prepare_roles(a, grants);
}

/* ---- afterwards ---- */

/* A later version may need the roles as they are. */
static int settle_roles(struct apply *a, int64_t revision, json_t *grants, json_t *revocations)
{
    json_auto_t *reply = NULL;
    int r;

    if (json_object_size(grants) + json_object_size(revocations) == 0) {
        return 0;
    }
    r = rpc_call(a->cli->rpc, V3_READ, "/kv/range",
        v3_keys(BYTES_LITERAL(VERSIONS_HEAD), (struct bytes){0}), &reply, &a->error);
    if (v3_int(json_array_get(json_object_get(reply, "kvs"), 0), "mod_revision") != revision) {
        return r;
    }
    r = r != 0 ? r : change_roles(a, GRANT, grants, NULL);
    return r != 0 ? r : change_roles(a, REVOKE, revocations, NULL);
}

int apply_revoke(struct apply *a, bool is_written)
{
    const struct apply_rights *rights = &a->rights;
    int r;

    rpc_defer_interrupts(a->cli->rpc, true);
    if (is_written) {
        r = settle_roles(a, a->result.revision, NULL, rights->revocations);
    } else {
        r = settle_roles(a, a->head->revision, rights->revoked, rights->granted);
    }
    rpc_defer_interrupts(a->cli->rpc, false);
    return r;
}
