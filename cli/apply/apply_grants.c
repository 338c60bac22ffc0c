/* Makes the changes to the roles of groups that the change set has found. Permissions are not keys,
 * so they cannot change in the txn of a version:
 *
 *     before the plan    grant the new permissions, so that the hosts can test the version;
 *                        revoke each permission that would show them a new secret in the plan
 *     before the write   do the same for all groups, since another command may have changed a role
 *     afterwards         revoke the other unused permissions; without a write, undo all changes
 *
 * Only the holder of the lock changes a role (fleet/site_lock.h). Each apply compares the roles
 * anew, and so repairs them after an interrupted apply. */
#include "apply_state.h"
#include "groups.h"
#include "secret_marks.h"
#include "snapshot_roles.h"

enum { ANY_VERSION = -1 };

/* Tells the user if the grants will take long. etcd takes a single grant at a time, and each
 * edit counts twice, since the proposed values need a permission too. */
static void explain_slow_grants(struct apply *a, const struct role_edits *edits)
{
    enum { QUICK_GRANTS_MAX = 200 };
    size_t n = 0;

    for (size_t i = 0; i < edits->n; i++) {
        n += edits->all[i].state == EDIT_OPEN && !edits->all[i].revokes ? 2 : 0;
    }
    if (n > QUICK_GRANTS_MAX && rpc_is_etcd(a->cli->rpc)) {
        apply_say(a,
            "This takes a while: the groups need %zu new permissions, and etcd delays all writes "
            "during each.\nValues below a common prefix, such as /web/, need only four.\n",
            n);
    }
}

static bool has_open_edits(const struct role_edits *edits)
{
    for (size_t i = 0; i < edits->n; i++) {
        if (edits->all[i].state == EDIT_OPEN) {
            return true;
        }
    }
    return false;
}

/* Sends the open edits. It sends nothing if a version newer than `revision` exists, since the newer
 * version may need the roles as they are. The store rejects the edits if any role has changed
 * meanwhile. Each joining host changes a role, so a growing fleet needs several tries. */
static int send_edits(struct apply *a, struct role_edits *edits, int64_t revision)
{
    enum { TRIES_MAX = 50 };

    if (!has_open_edits(edits)) {
        return 0;
    }
    explain_slow_grants(a, edits);
    a->grants.auth_revision = MAX(a->grants.auth_revision, a->store.auth_revision);
    for (int n = 0; n < TRIES_MAX; n++) {
        int r = plan_queue_check_lock(&a->plan.queue, a->cli->rpc, &a->error);

        if (revision != ANY_VERSION && a->plan.queue.head_revision > revision) {
            return 0;
        }
        if (r != 0) {
            return r;
        }
        r = role_edits_send(edits, &a->grants.auth_revision, a->cli->rpc, &a->error);
        if (r != ROLE_EDITS_OUTDATED) {
            return r;
        }
    }
    return err_set(&a->error, CMD_SAID_NO,
        "users or roles change all the time, so the permissions of the groups cannot be changed; "
        "run the command again when fewer hosts join");
}

/* Grants the new permissions, and then revokes the permissions leaking a secret. If is_early is
 * set, only the groups with hosts get their grants. */
static int prepare_roles(struct apply *a, struct role_changes changes, bool is_early)
{
    struct role_edits *edits = &a->grants.edits;
    int r;

    for (const struct role_change *c = changes.all; c < changes.all + changes.n; c++) {
        if (!is_early || snapshot_group(&a->store, c->group)->has_hosts) {
            role_edits_add(edits, c->group, c->grants, false);
        }
    }
    r = send_edits(a, edits, ANY_VERSION);
    for (const struct role_change *c = changes.all; c < changes.all + changes.n && r == 0; c++) {
        role_edits_add(edits, c->group, c->leaks, true);
    }
    if (r == 0) {
        r = send_edits(a, edits, ANY_VERSION);
    }
    if (r == V3_REFUSED && a->error.cause == DECREE_EPERMISSION_DENIED) {
        a->grants.needs_root = true;
        return err_set(&a->error, r,
            "this version changes the permissions of groups, and this store lets only root do "
            "that. "
            "Nothing is written");
    }
    return r;
}

int apply_compare_roles(struct apply *a, struct role_changes *ret)
{
    for (;;) {
        _cleanup_(needs_deinit) struct needs needs = {0};
        int r;

        changeset_need_roles(&a->change, &needs);
        if (needs_are_met(&needs)) {
            *ret = changeset_compare_roles(&a->change, &a->memory);
            return 0;
        }
        r = apply_fetch(a, &needs);
        if (r != 0) {
            return r;
        }
    }
}

/* To find out whether the user is root, this asks for the user root, which only root may do. */
int apply_check_user(struct apply *a)
{
    int r;

    a->grants.needs_root = a->change.roles.needs_root;
    if (!a->grants.needs_root) {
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

/* ---- before the plan ---- */

bool apply_would_leak(const struct apply *a)
{
    for (size_t i = 0; i < a->change.roles.n && !a->grants.is_prepared; i++) {
        if (a->change.roles.all[i].leaks.n > 0) {
            return true;
        }
    }
    return false;
}

bool apply_awaits_grant(const struct apply *a, const char *group)
{
    if (a->grants.is_prepared || !snapshot_group(&a->store, group)->has_hosts) {
        return false;
    }
    return role_changes_find(a->change.roles, group).grants.n > 0;
}

int apply_grant_early(struct apply *a)
{
    a->grants.is_prepared = true;
    return prepare_roles(a, a->change.roles, true);
}

/* ---- around a question ---- */

/* Returns whether a group has lost a wide permission that would show it a new secret. The edits
 * must then stay in place: the group must not get the wide permission back, and without it the
 * group needs the new, narrow permissions for its live files. */
static bool has_narrowed_roles(const struct role_edits *edits)
{
    for (size_t i = 0; i < edits->n; i++) {
        if (edits->all[i].revokes) {
            return true;
        }
    }
    return false;
}

int apply_take_loan_back(struct apply *a)
{
    struct role_edits *lent = &a->grants.edits;
    _cleanup_role_edits_ struct role_edits undo = {0};
    int r;

    if (has_narrowed_roles(lent)) {
        return 0;
    }
    role_edits_add_undo(&undo, lent);
    r = send_edits(a, &undo, a->store.head->revision);
    for (size_t i = 0; i < lent->n && r == 0; i++) {
        lent->all[i].state = EDIT_OPEN;
    }
    return r;
}

/* This sends all grants again, since another apply may meanwhile have revoked a permission that its
 * own site did not need. */
int apply_lend_again(struct apply *a)
{
    struct role_edits *lent = &a->grants.edits;

    for (size_t i = 0; i < lent->n; i++) {
        if (!lent->all[i].revokes) {
            lent->all[i].state = EDIT_OPEN;
        }
    }
    return send_edits(a, lent, ANY_VERSION);
}

/* ---- before the write ---- */

int apply_mark_secrets(struct apply *a)
{
    const struct texts marks = a->change.secrets.new_marks;
    int r = 0;

    for (size_t i = 0; i < marks.n && r == 0 && !a->grants.has_marked; i++) {
        r = secret_marks_add(a->cli->rpc, marks.items[i], &a->error);
    }
    a->grants.has_marked = r == 0;
    return r;
}

/* An interrupted apply may leave a half-made group, which only root can complete. The permission
 * for its services is the last one that groups_ensure grants. */
static bool is_complete(const struct group_state *g)
{
    _cleanup_free_ char *services = xasprintf(SITE_GROUPS "%s/", g->has_role ? g->name : "");

    for (size_t i = 0; i < g->n_permissions; i++) {
        if (bytes_eq(g->permissions[i].key, bytes_str(services))) {
            return true;
        }
    }
    return false;
}

static int ensure_group(struct apply *a, const char *group)
{
    const struct group_state *g = snapshot_group(&a->store, group);
    const int r = is_complete(g) ? 0 : groups_ensure(a->cli->rpc, group, &a->error);

    return r == V3_REFUSED && g->has_role ? 0 : r;
}

/* Reads the roles again, unless their revision shows that they are unchanged. etcd gives no such
 * revision, so there they are always read. */
static int read_changed_roles(struct apply *a)
{
    if (!a->store.is_on_etcd) {
        json_auto_t *status = NULL;
        const int r =
            rpc_call(a->cli->rpc, V3_READ, "/auth/status", json_object(), &status, &a->error);

        if (r != 0 || v3_uint(status, "authRevision") == a->store.auth_revision) {
            return r;
        }
    }
    return snapshot_read_roles(&a->store, a->cli->rpc, &a->error);
}

/* Compares the roles with the site again, since root or a command of an earlier release may have
 * changed a role without the lock. */
static int renew_roles(struct apply *a, struct role_changes *ret)
{
    int r = read_changed_roles(a);

    if (r != 0) {
        return r;
    }
    r = apply_compare_roles(a, ret);
    a->grants.needs_root |= ret->needs_root;
    return r;
}

int apply_grant(struct apply *a)
{
    struct role_changes changes = {0};
    int r = renew_roles(a, &changes);

    if (r != 0) {
        return r;
    }
    for (size_t i = 0; i < a->change.site.n_groups; i++) {
        r = ensure_group(a, a->change.site.groups[i].name);
        if (r != 0) {
            return r;
        }
    }
    r = apply_mark_secrets(a);
    if (r != 0) {
        return r;
    }
    return prepare_roles(a, changes, false);
}

/* ---- afterwards ---- */

bool apply_has_unused_permissions(const struct apply *a)
{
    for (size_t i = 0; i < a->change.roles.n; i++) {
        if (a->change.roles.all[i].revocations.n > 0) {
            return true;
        }
    }
    return false;
}

int apply_revoke(struct apply *a, bool is_current, struct role_edits *ret)
{
    const struct role_changes changes = a->change.roles;
    int r;

    for (size_t i = 0; i < changes.n && is_current; i++) {
        role_edits_add(ret, changes.all[i].group, changes.all[i].revocations, true);
    }
    if (!is_current) {
        role_edits_add_undo(ret, &a->grants.edits);
    }
    if (ret->n == 0) {
        return 0;
    }
    /* The lock was given up for a question; send_edits checks that it is back. */
    if (!a->plan.queue.is_holder) {
        a->plan.queue.manner = LOCK_WAITS_BRIEFLY;
        (void)plan_queue_take_lock(&a->plan.queue, a->cli->rpc, false, &a->error);
    }
    rpc_defer_interrupts(a->cli->rpc, true);
    r = send_edits(a, ret, is_current ? a->result.revision : a->store.head->revision);
    rpc_defer_interrupts(a->cli->rpc, false);
    return r;
}
