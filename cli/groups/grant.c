/* Each change of a role makes the writes under way start again, and agents ask for their rights
 * anew. So a role is read first, and gets only the rights that it lacks. */
#include "grant.h"

#include "fleet_keys.h"
#include "fleet_pages.h"
#include "plan_keys.h"

void grant_deinit(struct grant *g)
{
    free(g->role);
    json_decref(g->present);
    err_clear(&g->err);
}

int grant_outcome(const struct grant *g, struct err *reterr)
{
    if (g->outcome == 0) {
        return 0;
    }
    return g->err.text != NULL ? err_copy(reterr, &g->err)
                               : err_set(reterr, g->outcome, "interrupted");
}

bool grant_call(
    struct grant *g, const char *path, json_t *request_consume, int harmless, json_t **ret)
{
    /* The late copy of a grant could bring a revoked permission back. */
    const enum v3_kind kind = v3_is_read(path, request_consume) ? V3_READ : V3_WRITE;

    if (g->outcome != 0) {
        json_decref(request_consume);
        return false;
    }
    g->outcome = rpc_call(g->rpc, kind, path, request_consume, ret, &g->err);
    if (g->outcome == V3_REFUSED && harmless != 0 && g->err.cause == harmless) {
        g->outcome = 0;
        err_clear(&g->err);
        return false;
    }
    return g->outcome == 0;
}

/* ---- rights ---- */

json_t *grant_keys(enum grant_extent extent, const char *top, const char *rest)
{
    _cleanup_free_ char *key = xasprintf("%s%s", top, rest);
    _cleanup_free_ char *end = xstrdup(extent == GRANT_PREFIX ? key : "");

    if (extent == GRANT_PREFIX) {
        ((uint8_t *)end)[strlen(end) - 1]++;
    }
    return v3_keys(bytes_str(key), bytes_str(end));
}

void grant_role(struct grant *g, const char *role)
{
    free(g->role);
    g->role = xstrdup(role);
    json_decref(TAKE_PTR(g->present));
    if (!grant_call(g, "/auth/role/get", json_pack("{s:s}", "role", role), DECREE_EROLE_NOT_FOUND,
            &g->present)) {
        (void)grant_call(
            g, "/auth/role/add", json_pack("{s:s}", "name", role), DECREE_EROLE_EXISTS, NULL);
    }
}

const json_t *grant_find(const json_t *role, const json_t *keys)
{
    v3_for_each (permission, json_object_get(role, "perm")) {
        if (strcmp(v3_text(permission, "key"), v3_text(keys, "key")) == 0 &&
            strcmp(v3_text(permission, "range_end"), v3_text(keys, "range_end")) == 0) {
            return permission;
        }
    }
    return NULL;
}

/* NULL if the role has no permission for exactly these keys. */
static const char *present_rights(const struct grant *g, const json_t *keys)
{
    const json_t *old = grant_find(g->present, keys);

    if (old == NULL) {
        return NULL;
    }
    return v3_text(old, "permType")[0] != '\0' ? v3_text(old, "permType") : "READ";
}

static void allow(struct grant *g, const char *rights, json_t *keys_consume)
{
    json_auto_t *keys = keys_consume;
    const char *had = present_rights(g, keys);

    if (had == NULL || strstr(had, rights) == NULL) {
        /* A grant replaces the permission for the same keys. */
        (void)json_object_set_new(
            keys, "permType", json_string(had != NULL ? "READWRITE" : rights));
        (void)grant_call(
            g, "/auth/role/grant", json_pack("{s:s, s:O}", "name", g->role, "perm", keys), 0, NULL);
    }
}

char *grant_twin_of(const struct rpc *rpc, const char *key)
{
    return rpc_is_etcd(rpc) && key[0] == '/' ? xasprintf(PLAN_VALUES "%s", key) : NULL;
}

json_t *grant_twin_keys(const json_t *keys)
{
    _cleanup_free_ char *key_memory = NULL, *end_memory = NULL;
    const struct bytes key = v3_bytes(keys, "key", &key_memory);
    const struct bytes end = v3_bytes(keys, "range_end", &end_memory);
    _cleanup_strbuf_ struct strbuf twin_key = {0}, twin_end = {0};

    if (!bytes_starts_with(key, BYTES_LITERAL("/"))) {
        return NULL;
    }
    strbuf_append_str(&twin_key, PLAN_VALUES);
    strbuf_append_bytes(&twin_key, key);
    if (end.len > 0) {
        strbuf_append_str(&twin_end, PLAN_VALUES);
        strbuf_append_bytes(&twin_end, end);
    }
    return v3_keys(strbuf_bytes(&twin_key), strbuf_bytes(&twin_end));
}

void grant_allow(struct grant *g, const char *rights, enum grant_extent extent, const char *top,
    const char *rest)
{
    _cleanup_free_ char *key = xasprintf("%s%s", top, rest), *twin = grant_twin_of(g->rpc, key);

    if (twin != NULL && strcmp(rights, "READ") == 0) {
        allow(g, rights, grant_keys(extent, twin, ""));
    }
    allow(g, rights, grant_keys(extent, key, ""));
}

/* ---- hosts ---- */

static char *try_user(struct grant *g, const char *name)
{
    return name[0] != '\0' &&
            grant_call(
                g, "/auth/user/get", json_pack("{s:s}", "name", name), DECREE_EUSER_NOT_FOUND, NULL)
        ? xstrdup(name)
        : NULL;
}

/* The record comes last, since a host may write anything into it. */
char *grant_find_user(struct grant *g, struct cli *cli, const char *host, const char *named)
{
    _cleanup_free_ char *joined = xasprintf(JOIN_HOST_PREFIX "%s", host);
    _cleanup_fleet_ struct fleet fleet = {0};
    const struct host_record *record;
    char *user;

    if (named != NULL) {
        return try_user(g, named);
    }
    user = try_user(g, joined);
    user = user != NULL ? user : try_user(g, host);
    if (user == NULL && g->outcome == 0) {
        g->outcome = fleet_read(cli, host, &fleet, &g->err);
        record = fleet_find(&fleet, host);
        user = try_user(g, record != NULL ? record->head.user : "");
    }
    return user;
}

void grant_host_role(struct grant *g, const char *host, const char *user)
{
    _cleanup_free_ char *role = xasprintf(JOIN_HOST_PREFIX "%s", host);
    _cleanup_free_ char *below = xasprintf("%s/", host);

    grant_role(g, role);
    (void)grant_call(
        g, "/auth/user/grant", json_pack("{s:s, s:s}", "user", user, "role", role), 0, NULL);
    grant_allow(g, "READWRITE", GRANT_KEY, FLEET_HOSTS, host);
    grant_allow(g, "READWRITE", GRANT_KEY, FLEET_ALIVE, host);
    grant_allow(g, "READ", GRANT_KEY, PLAN_OPEN, "");
    grant_allow(g, "WRITE", GRANT_KEY, PLAN_ANSWERS, host);
    grant_allow(g, "WRITE", GRANT_PREFIX, PLAN_DIFFS, below);
}

void grant_host_site(struct grant *g, const char *host, const char *user)
{
    _cleanup_free_ char *below = xasprintf("%s/", host);

    grant_host_role(g, host, user);
    if (rpc_is_etcd(g->rpc)) {
        (void)grant_call(g, "/auth/user/grant",
            json_pack("{s:s, s:s}", "user", user, "role", SITE_ETCD_ROLE), 0, NULL);
    }
    grant_allow(g, "READ", GRANT_PREFIX, SITE_HOST_VALUES, below);
    grant_allow(g, "READ", GRANT_KEY, SITE_HOSTS, host);
}
