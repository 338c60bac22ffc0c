/* Reads all roles and all users. A user reaches as far as the widest of its roles. */
#include "etcd_users.h"

#include "grant.h"
#include "groups.h"
#include "joining.h"
#include "plan_keys.h"
#include "rpc_batch.h"
#include "site_keys.h"

enum reach { REACH_NONE, REACH_READS, REACH_WRITES };

void etcd_users_deinit(struct etcd_users *u)
{
    json_decref(u->writers);
    json_decref(u->readers);
}

static bool overlaps(const json_t *permission, const char *prefix)
{
    _cleanup_free_ char *key_memory = NULL, *end_memory = NULL;
    const struct bytes key = v3_bytes(permission, "key", &key_memory);
    const struct bytes end = v3_bytes(permission, "range_end", &end_memory);
    const bool is_open = bytes_eq(end, BYTES_LITERAL("\0"));

    if (bytes_starts_with(key, bytes_str(prefix))) {
        return true;
    }
    return bytes_cmp(key, bytes_str(prefix)) < 0 &&
        (is_open || bytes_cmp(end, bytes_str(prefix)) > 0);
}

/* The twins that belong to the permissions of a role, as a role of their own. The caller's. */
static json_t *due_twins(const json_t *role)
{
    json_t *twins = json_array();

    v3_for_each (permission, json_object_get(role, "perm")) {
        json_auto_t *twin = grant_twin_keys(permission);

        if (twin != NULL && strcmp(v3_text(permission, "permType"), "WRITE") != 0) {
            json_array_append(twins, twin);
        }
    }
    return json_pack("{s:o}", "perm", twins);
}

/* The roles of hosts read only their own part of the site, and the proposals for their own keys. */
static bool is_inherent(const json_t *role, const json_t *twins, const json_t *permission)
{
    _cleanup_free_ char *memory = NULL;
    const struct bytes key = v3_bytes(permission, "key", &memory);
    const struct bytes name = bytes_str(json_string_value(role));
    const bool is_of_hosts = bytes_starts_with(name, BYTES_LITERAL(JOIN_HOST_PREFIX)) ||
        groups_of_role(role)[0] != '\0' || bytes_is(name, SITE_ETCD_ROLE);

    if (bytes_is(name, SITE_READ_ROLE)) { /* it reads only public records */
        return true;
    }
    if (!is_of_hosts || bytes_is(key, SITE_KEYS) || bytes_is(key, SITE_GROUPS)) {
        return false;
    }
    return bytes_starts_with(key, BYTES_LITERAL(SITE_KEYS)) ||
        bytes_starts_with(key, BYTES_LITERAL(PLAN_ETCD_SECRETS)) ||
        grant_find(twins, permission) != NULL;
}

static enum reach reach_of_role(const char *name, const json_t *role)
{
    json_auto_t *role_name = json_string(name), *twins = due_twins(role);
    enum reach reach = REACH_NONE;

    v3_for_each (permission, json_object_get(role, "perm")) {
        const char *type = v3_text(permission, "permType");
        const bool is_in_site = overlaps(permission, SITE_KEYS);

        if (strstr(type, "WRITE") != NULL && is_in_site) {
            return REACH_WRITES;
        }
        if (strcmp(type, "WRITE") == 0 || is_inherent(role_name, twins, permission)) {
            continue;
        }
        if (is_in_site || overlaps(permission, PLAN_SECRETS) ||
            overlaps(permission, PLAN_ETCD_SECRETS)) {
            reach = REACH_READS;
        }
    }
    return reach;
}

/* Lists the users or the roles, and reads each of them. Returns {NAME: its reply}. */
static int read_all(struct rpc *rpc, bool are_users, json_t *ret, struct err *reterr)
{
    _cleanup_rpc_batch_ struct rpc_batch b = {0};
    json_auto_t *list = NULL;
    int r = rpc_call(rpc, V3_READ, are_users ? "/auth/user/list" : "/auth/role/list", json_object(),
        &list, reterr);
    const json_t *names = json_object_get(list, are_users ? "users" : "roles");

    if (r != 0) {
        return r;
    }
    v3_for_each (name, names) {
        (void)rpc_batch_add(&b, are_users ? "/auth/user/get" : "/auth/role/get",
            json_pack("{s:O}", are_users ? "name" : "role", name));
    }
    r = rpc_batch_run(&b, rpc, reterr);
    for (size_t i = 0; i < b.n && r == 0; i++) {
        if (b.items[i].reply == NULL) {
            return err_copy(reterr, &b.items[i].error);
        }
        json_object_set(ret, json_string_value(json_array_get(names, i)), b.items[i].reply);
    }
    return r;
}

/* reaches: {ROLE: its reach}. */
static enum reach reach_of_user(const json_t *user, const json_t *reaches)
{
    enum reach reach = REACH_NONE;

    if (groups_index(json_object_get(user, "roles"), "root") >= 0) {
        return REACH_WRITES;
    }
    v3_for_each (name, json_object_get(user, "roles")) {
        const json_t *of_role = json_object_get(reaches, json_string_value(name));

        reach = MAX(reach, (enum reach)json_integer_value(of_role));
    }
    return reach;
}

int etcd_users_read(struct rpc *rpc, struct etcd_users *ret, struct err *reterr)
{
    json_auto_t *users = json_object(), *roles = json_object(), *reaches = json_object();
    int r = read_all(rpc, true, users, reterr);
    const json_t *user, *role;
    const char *name;

    if (r == 0) {
        r = read_all(rpc, false, roles, reterr);
    }
    *ret = (struct etcd_users){json_array(), json_array()};
    json_object_foreach(roles, name, role)
    {
        json_object_set_new(reaches, name, json_integer(reach_of_role(name, role)));
    }
    json_object_foreach(users, name, user)
    {
        const enum reach reach = reach_of_user(user, reaches);

        if (reach != REACH_NONE) {
            json_array_append_new(
                reach == REACH_WRITES ? ret->writers : ret->readers, json_string(name));
        }
    }
    return r;
}
