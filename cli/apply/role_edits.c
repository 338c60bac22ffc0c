/* Each edit is a call of etcd's. They cannot travel together, since each change of a role makes the
 * store reject the calls that are under way. */
#include "role_edits.h"

#include "changeset.h"
#include "scope.h"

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

/* A host that may read "/a/" alone takes the key "/a" for missing. So the permission for the key
 * comes first, and goes last. */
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

/* The caller's. */
static json_t *range_of(const char *key)
{
    _cleanup_strbuf_ struct strbuf end = {0};

    if (permission_is_prefix(key)) {
        scope_end(bytes_str(key), &end);
    }
    return v3_keys(bytes_str(key), strbuf_bytes(&end));
}

static int send_one(const struct role_edit *edit, struct rpc *rpc, struct err *reterr)
{
    json_t *range = range_of(edit->key);
    int r;

    if (!edit->revokes) {
        return rpc_call(rpc, V3_READ, "/auth/role/grant",
            json_pack("{s:s+, s:o}", "name", SITE_GROUP_ROLE, edit->group, "perm", range), NULL,
            reterr);
    }
    json_object_set_new(range, "role", json_sprintf(SITE_GROUP_ROLE "%s", edit->group));
    r = rpc_call(rpc, V3_READ, "/auth/role/revoke", range, NULL, reterr);
    return r == V3_REFUSED && reterr->cause == DECREE_EPERMISSION_NOT_GRANTED ? 0 : r;
}

int role_edits_send(struct role_edits *e, struct rpc *rpc, struct err *reterr)
{
    int outcome = 0;

    for (struct role_edit *edit = e->all; edit < e->all + e->n; edit++) {
        int r;

        if (edit->state != EDIT_OPEN) {
            continue;
        }
        r = send_one(edit, rpc, reterr);
        if (r != 0 && r != V3_REFUSED) {
            edit->state = EDIT_UNSURE;
            return r;
        }
        edit->state = r == 0 ? EDIT_DONE : EDIT_DENIED;
        outcome = r != 0 ? r : outcome;
    }
    return outcome;
}
