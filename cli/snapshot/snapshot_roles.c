/* A single call returns all roles. etcd lacks that call, and a very long reply
 * is refused. Then each role has a request of its own. */
#include "snapshot_roles.h"

#include "plan_keys.h"
#include "rpc_batch.h"
#include "user_name.h"

json_t *snapshot_roles_request(struct texts groups)
{
    return json_pack("{s:o}", "groups", texts_json(groups));
}

static struct bytes without_plan(struct bytes key)
{
    return key.len > 0 ? bytes_skip(key, strlen(PLAN_VALUES)) : key;
}

static bool is_twin(const struct permission *p)
{
    if (!bytes_starts_with(p->key, BYTES_LITERAL(PLAN_VALUES "/"))) {
        return false;
    }
    return p->range_end.len == 0 || bytes_starts_with(p->range_end, BYTES_LITERAL(PLAN_VALUES));
}

static struct permission *find_equal(struct permission *all, size_t n, struct permission wanted)
{
    for (struct permission *p = all; p < all + n; p++) {
        if (bytes_eq(p->key, wanted.key) && bytes_eq(p->range_end, wanted.range_end)) {
            return p;
        }
    }
    return NULL;
}

/* Makes a single permission of each pair, and returns the new number. An interrupted apply may have
 * left either half. etcd sorts by key, so a permission comes before its twin. */
static size_t join_twins(struct permission *all, size_t n)
{
    size_t n_joined = 0;

    for (size_t i = 0; i < n; i++) {
        struct permission p = all[i], *other_half = NULL;

        if (is_twin(&p)) {
            p.key = without_plan(p.key);
            p.range_end = without_plan(p.range_end);
            other_half = find_equal(all, n_joined, p);
        }
        if (other_half != NULL) {
            other_half->is_half = false;
        } else {
            p.is_half = bytes_starts_with(p.key, BYTES_LITERAL("/"));
            all[n_joined++] = p;
        }
    }
    return n_joined;
}

static void take_role(struct snapshot *s, const char *group, const json_t *role)
{
    const struct group_state *found = snapshot_group(s, group);
    const json_t *list = json_object_get(role, "perm");
    struct permission *all;
    struct group_state *g;

    if (!found->is_listed) {
        return;
    }
    g = &s->groups[found - s->groups];
    g->has_role = true;
    g->permissions = all = arena_calloc(&s->memory, json_array_size(list) + 1, sizeof(*all));
    v3_for_each (permission, list) {
        _cleanup_free_ char *key = NULL, *end = NULL;
        const char *type = v3_text(permission, "permType");

        all[g->n_permissions++] =
            (struct permission){.key = arena_copy(&s->memory, v3_bytes(permission, "key", &key)),
                .range_end = arena_copy(&s->memory, v3_bytes(permission, "range_end", &end)),
                .reads = strcmp(type, "WRITE") != 0,
                .writes = strstr(type, "WRITE") != NULL};
    }
    if (s->is_on_etcd) {
        g->n_permissions = join_twins(all, g->n_permissions);
    }
}

void snapshot_take_roles(struct snapshot *s, const json_t *reply)
{
    _cleanup_free_ char *user = user_name_in_roles(reply);

    if (user[0] != '\0') {
        s->user = text_keep(&s->memory, user);
    }
    for (size_t i = 0; i < s->n_groups; i++) {
        s->groups[i].has_role = false;
        s->groups[i].n_permissions = 0;
    }
    s->has_roles = reply != NULL;
    s->auth_revision = v3_uint(reply, "auth_revision");
    v3_for_each (role, json_object_get(reply, "roles")) {
        take_role(s, v3_text(role, "group"), role);
    }
}

static int read_each_role(
    struct snapshot *s, struct rpc *rpc, struct texts groups, struct err *reterr)
{
    _cleanup_rpc_batch_ struct rpc_batch b = {0};
    int r;

    for (size_t i = 0; i < groups.n; i++) {
        (void)rpc_batch_add(
            &b, "/auth/role/get", json_pack("{s:s+}", "role", SITE_GROUP_ROLE, groups.items[i]));
    }
    r = rpc_batch_run(&b, rpc, reterr);
    for (size_t i = 0; i < groups.n && r == 0; i++) {
        if (b.items[i].error.code != 0) {
            return err_copy(reterr, &b.items[i].error);
        }
        take_role(s, groups.items[i], b.items[i].reply);
    }
    s->has_roles = r == 0;
    return r;
}

int snapshot_read_roles(struct snapshot *s, struct rpc *rpc, struct err *reterr)
{
    _cleanup_rpc_batch_ struct rpc_batch b = {0};
    struct texts groups = {0};
    int r;

    snapshot_for_each_group (g, s) {
        if (g->is_listed) {
            texts_add(&s->memory, &groups, g->name);
        }
    }
    (void)rpc_batch_add(&b, SNAPSHOT_ROLES_PATH, snapshot_roles_request(groups));
    r = rpc_batch_run(&b, rpc, reterr);
    if (r != 0) {
        return r;
    }
    snapshot_take_roles(s, b.items[0].reply);
    return s->has_roles ? 0 : read_each_role(s, rpc, groups, reterr);
}
