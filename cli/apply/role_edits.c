/* A member takes many edits in one call (site.proto). If this call fails, or the store is etcd,
 * each edit gets a call of its own, which also tells why it has failed.
 *
 * The call with many edits names the revision of the roles, so the member rejects a delayed
 * duplicate of it. A single edit has no such protection, and is not repeated after a lost reply. */
#include "role_edits.h"

#include "changeset.h"
#include "grant.h"
#include "scope.h"

enum { EDITS_PER_CALL = 100 };

void role_edits_deinit(struct role_edits *e)
{
    free(e->all);
}

static void add_some(
    struct role_edits *e, struct role_edit model, struct texts keys, bool are_prefixes)
{
    for (size_t i = 0; i < keys.n; i++) {
        if (permission_is_prefix(keys.items[i]) == are_prefixes) {
            model.key = keys.items[i];
            LIST_ADD(e->all, e->n) = model;
        }
    }
}

/* If a host may read the prefix "/a/" but not the key "/a", it treats the key as missing. So the
 * permission for the key is granted before the permission for the prefix, and revoked after it. */
void role_edits_add(struct role_edits *e, const char *group, struct texts keys, bool revokes)
{
    const struct role_edit model = {.group = group, .revokes = revokes};

    add_some(e, model, keys, revokes);
    add_some(e, model, keys, !revokes);
}

void role_edits_add_undo(struct role_edits *e, const struct role_edits *done)
{
    for (size_t i = done->n; i-- > 0;) {
        const struct role_edit *edit = &done->all[i];

        if (edit->state == EDIT_DONE || edit->state == EDIT_UNSURE) {
            LIST_ADD(e->all, e->n) =
                (struct role_edit){edit->group, edit->key, !edit->revokes, EDIT_OPEN};
        }
    }
}

/* Returns the range of a key or a prefix, which the caller owns. */
static json_t *range_of(const char *key)
{
    _cleanup_strbuf_ struct strbuf end = {0};

    if (permission_is_prefix(key)) {
        scope_end(bytes_str(key), &end);
    }
    return v3_keys(bytes_str(key), strbuf_bytes(&end));
}

/* Returns the request to grant or revoke this permission, which the caller owns. */
static json_t *request_of(const struct role_edit *edit)
{
    json_t *range = range_of(edit->key);

    if (!edit->revokes) {
        return json_pack("{s:s+, s:o}", "name", SITE_GROUP_ROLE, edit->group, "perm", range);
    }
    json_object_set_new(range, "role", json_sprintf(SITE_GROUP_ROLE "%s", edit->group));
    return range;
}

static int send_for_key(struct role_edit edit, const char *key, struct rpc *rpc, struct err *reterr)
{
    const char *path = edit.revokes ? "/auth/role/revoke" : "/auth/role/grant";
    int r;

    edit.key = key;
    r = rpc_call(rpc, V3_WRITE, path, request_of(&edit), NULL, reterr);
    return r == V3_REFUSED && reterr->cause == DECREE_EPERMISSION_NOT_GRANTED ? 0 : r;
}

static int send_one(struct role_edit *edit, struct rpc *rpc, struct err *reterr)
{
    _cleanup_free_ char *twin = grant_twin_of(rpc, edit->key);
    int r = twin != NULL ? send_for_key(*edit, twin, rpc, reterr) : 0;

    if (r == 0) {
        r = send_for_key(*edit, edit->key, rpc, reterr);
    }
    if (r == 0) {
        edit->state = EDIT_DONE;
        return 0;
    }
    edit->state = r == V3_REFUSED ? EDIT_DENIED : EDIT_UNSURE;
    return r;
}

/* Sends n edits in one call, and sets their states. An edit stays open if the member has not
 * reached it. */
static int send_many(
    struct role_edit *edits, size_t n, uint64_t *auth_revision, struct rpc *rpc, struct err *reterr)
{
    json_auto_t *list = json_array(), *reply = NULL;
    int r;

    for (size_t i = 0; i < n; i++) {
        const char *verb = edits[i].revokes ? "revoke" : "grant";

        json_array_append_new(list, json_pack("{s:o}", verb, request_of(&edits[i])));
    }
    r = rpc_call(rpc, V3_HARMLESS, "/site/edit-roles",
        json_pack("{s:O, s:o}", "edits", list, "auth_revision", v3_from_uint(*auth_revision)),
        &reply, reterr);
    *auth_revision = MAX(*auth_revision, v3_uint(reply, "auth_revision"));
    for (size_t i = 0; i < n && r != V3_REFUSED; i++) {
        if (r != 0) {
            edits[i].state = EDIT_UNSURE;
        } else if (i < v3_uint(reply, "done")) {
            edits[i].state = EDIT_DONE;
        }
    }
    return r;
}

int role_edits_send(
    struct role_edits *e, uint64_t *auth_revision, struct rpc *rpc, struct err *reterr)
{
    bool sends_many = true;
    int outcome = 0;

    /* All edits after the first open edit are open too, so send_many can take them in a row. */
    for (size_t i = 0; i < e->n; i++) {
        _cleanup_err_ struct err err = {0};
        struct role_edit *edit = &e->all[i];
        int r = 0;

        if (edit->state == EDIT_OPEN && sends_many) {
            const uint64_t known = *auth_revision;

            r = send_many(edit, MIN(e->n - i, (size_t)EDITS_PER_CALL), auth_revision, rpc, &err);
            sends_many = r == 0;
            if (edit->state == EDIT_OPEN && *auth_revision != known) {
                return ROLE_EDITS_OUTDATED;
            }
        }
        if (edit->state == EDIT_OPEN) {
            r = send_one(edit, rpc, &err);
        }
        if (r == 0) {
            continue;
        }
        outcome = err_copy(reterr, &err);
        if (r != V3_REFUSED) {
            return r;
        }
    }
    return outcome;
}
