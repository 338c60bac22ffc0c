/* The first group of a cluster takes these steps, and any later call completes them:
 *
 *     add SITE_GUARD_ROLE --> delete SITE_KEYS --> mark this role --> add the other roles
 *
 * Before the first step, any user with a wide range could write services. So the role of a group
 * proves to an agent that the keys of the site are from root or a deployer. */
#include "groups.h"

#include <ctype.h>
#include <errno.h>

#include "commands.h"
#include "fleet_keys.h"
#include "grant.h"
#include "key_pages.h"
#include "lock.h"
#include "request_limits.h"
#include "scope.h"
#include "secret_keys.h"
#include "site_keys.h"
#include "store_kind.h"

enum { NAME_BYTES_MAX = 64 };

/* Without a dot, so that the jobs GROUP.NAME of two groups share no prefix. */
int groups_check_name(const char *group, struct err *reterr)
{
    size_t n = strspn(group, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-");

    if (strcmp(group, "hosts") == 0) {
        return err_set(reterr, -EINVAL,
            "a site keeps the values of single hosts in \"hosts\": give the group another name");
    }
    if (!isalnum((unsigned char)group[0]) || n > NAME_BYTES_MAX || group[n] != '\0') {
        return err_set(reterr, -EINVAL,
            "\"%s\" is not a valid name for a group: use up to %d letters, digits, - and _, and "
            "begin with "
            "a letter or a digit",
            group, NAME_BYTES_MAX);
    }
    return 0;
}

int groups_index(const json_t *names, const char *name)
{
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *text = json_string_value(json_array_get(names, i));

        if (text != NULL && strcmp(text, name) == 0) {
            return (int)i;
        }
    }
    return -1;
}

/* ---- roles ---- */

static bool is_guard_marked(struct grant *g)
{
    grant_role(g, SITE_GUARD_ROLE);
    return json_array_size(json_object_get(g->present, "perm")) > 0;
}

json_t *groups_site_deletions(void)
{
    return json_pack("[{s:o}, {s:o}]", "request_delete_range",
        v3_keys(BYTES_LITERAL(SITE_KEYS), BYTES_LITERAL(SECRET_MARKS)), "request_delete_range",
        v3_keys(BYTES_LITERAL(SECRET_MARKS "\0"), BYTES_LITERAL(SITE_KEYS_END)));
}

/* Another command may be ahead, and write a site already. The compare spares its keys. */
static void ensure_guard(struct grant *g)
{
    json_auto_t *all = grant_keys(GRANT_PREFIX, SITE_KEYS, "");

    while (!is_guard_marked(g) && g->outcome == 0) {
        json_auto_t *now = NULL, *reply = NULL;

        if (grant_call(g, "/kv/range", grant_keys(GRANT_KEY, SITE_KEYS, ""), 0, &now) &&
            !is_guard_marked(g) &&
            grant_call(g, "/kv/txn",
                json_pack("{s:[o], s:o}", "compare",
                    v3_compare_mod(json_copy(all), "LESS",
                        v3_int(json_object_get(now, "header"), "revision") + 1),
                    "success", groups_site_deletions()),
                0, &reply) &&
            v3_bool(reply, "succeeded")) {
            grant_allow(g, "READ", GRANT_KEY, SITE_KEYS, "");
        }
    }
}

static void ensure_deploy_role(struct grant *g)
{
    static const char *const written[] = {SITE_KEYS, SITE_GROUP_VALUES, SITE_HOST_VALUES,
        OWN_KEYS "plan/", FLEET_ROLLOUTS "/", FLEET_TURNS "/"};

    grant_role(g, SITE_DEPLOY_ROLE);
    for (size_t i = 0; i < ARRAY_SIZE(written); i++) {
        grant_allow(g, "READWRITE", GRANT_PREFIX, written[i], "");
    }
    grant_allow(g, "READ", GRANT_PREFIX, OWN_KEYS, "");
}

static void ensure_group_role(struct grant *g, const char *group)
{
    _cleanup_free_ char *role = xasprintf(SITE_GROUP_ROLE "%s", group);
    _cleanup_free_ char *below = xasprintf("%s/", group), *locks = xasprintf("%s.", group);

    grant_role(g, role);
    grant_allow(g, "READWRITE", GRANT_PREFIX, FLEET_ROLLOUTS SITE_GROUP_VALUES, below);
    grant_allow(g, "READWRITE", GRANT_PREFIX, FLEET_TURNS SITE_GROUP_VALUES, below);
    grant_allow(g, "READWRITE", GRANT_PREFIX, LOCK_JOBS, locks);
    grant_allow(g, "READWRITE", GRANT_PREFIX, LOCK_GROUPS, locks);
    grant_allow(g, "READWRITE", GRANT_PREFIX, OWN_KEYS "locks/", locks);
    grant_allow(g, "READ", GRANT_PREFIX, SITE_GROUP_VALUES, below);
    grant_allow(g, "READ", GRANT_PREFIX, SITE_GROUPS, below);
}

int groups_check_store(struct rpc *rpc, struct err *reterr)
{
    struct store_kind kind;
    const int r = store_kind_read(rpc, &kind, reterr);

    if (r != 0) {
        return r;
    }
    if (kind.is_etcd) {
        return store_kind_check_etcd_site(kind, reterr);
    }
    if (!kind.has_auth) {
        return err_set(reterr, V3_REFUSED,
            "groups need a store with authentication, since their services run commands as root. "
            "Start the store with decreed --secure, or run decree auth enable");
    }
    return 0;
}

int groups_ensure(struct rpc *rpc, const char *group, struct err *reterr)
{
    _cleanup_grant_ struct grant g = {.rpc = rpc};

    g.outcome = groups_check_name(group, &g.err);
    g.outcome = g.outcome != 0 ? g.outcome : groups_check_store(rpc, &g.err);
    if (!rpc_is_etcd(rpc)) {
        ensure_guard(&g);
        ensure_deploy_role(&g);
    }
    ensure_group_role(&g, group);
    if (g.outcome == V3_REFUSED && g.err.cause == DECREE_EPERMISSION_DENIED) {
        err_prefix(&g.err, "only root can set up the group %s", group);
    }
    return grant_outcome(&g, reterr);
}

int groups_ensure_deploy_role(struct rpc *rpc, struct err *reterr)
{
    _cleanup_grant_ struct grant g = {.rpc = rpc};
    struct store_kind kind = {};

    g.outcome = store_kind_read(rpc, &kind, &g.err);
    if (!kind.is_etcd && kind.has_auth) {
        ensure_guard(&g);
        ensure_deploy_role(&g);
    }
    return grant_outcome(&g, reterr);
}

/* ---- reading ---- */

/* The caller's; NULL if it is no JSON. */
static json_t *value_of(const json_t *kv)
{
    _cleanup_free_ char *memory = NULL;
    struct bytes value = v3_bytes(kv, "value", &memory);

    return json_loadb((const char *)value.data, value.len, 0, NULL);
}

static json_t *membership_of(const json_t *kv)
{
    json_auto_t *value = value_of(kv), *groups = json_array();
    json_t *membership = json_is_object(value) ? json_incref(value) : json_object();

    v3_for_each (group, json_object_get(value, "groups")) {
        if (json_is_string(group)) {
            (void)json_array_append(groups, group);
        }
    }
    (void)json_object_set(membership, "groups", groups);
    (void)json_object_set(membership, "revision", json_object_get(kv, "mod_revision"));
    return membership;
}

int groups_read_memberships(struct rpc *rpc, json_t **ret, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf end = {0};
    _cleanup_key_pages_ struct key_pages pages = {
        rpc, .start = SITE_HOSTS, .has_small_values = true};
    int r = 0;

    scope_end(BYTES_LITERAL(SITE_HOSTS), &end);
    pages.end = strbuf_cstr(&end);
    *ret = json_object();
    while (r == 0 && !pages.is_done) {
        json_auto_t *kvs = NULL;

        r = key_pages_next(&pages, &kvs, reterr);
        v3_for_each (kv, kvs) {
            _cleanup_free_ char *host = key_behind(kv, SITE_HOSTS);

            (void)json_object_set_new(*ret, host, membership_of(kv));
        }
    }
    return r;
}

int groups_read_hosts(struct rpc *rpc, json_t **ret, struct err *reterr)
{
    json_auto_t *memberships = NULL;
    int r = groups_read_memberships(rpc, &memberships, reterr);
    const char *host;
    json_t *membership;

    *ret = json_object();
    json_object_foreach(memberships, host, membership)
    {
        (void)json_object_set(*ret, host, json_object_get(membership, "groups"));
    }
    return r;
}

static void read_currents(struct grant *g, json_t *reads, json_t *ret)
{
    json_auto_t *reply = NULL;

    if (json_array_size(reads) > 0) {
        (void)grant_call(g, "/kv/txn", json_pack("{s:O}", "success", reads), 0, &reply);
    }
    v3_for_each (response, json_object_get(reply, "responses")) {
        v3_for_each (kv, json_object_get(json_object_get(response, "response_range"), "kvs")) {
            _cleanup_free_ char *name = key_behind(kv, SITE_GROUPS);

            *strchrnul(name, '/') = '\0';
            (void)json_object_set_new(ret, name, value_of(kv));
        }
    }
    (void)json_array_clear(reads);
}

static int list_state(struct rpc *rpc, struct tree *ret, struct err *reterr)
{
    static const char *const names[] = {
        SITE_CURRENT, SITE_PROOF, SITE_RESTORED, SITE_SERIAL, SITE_SIGNED};
    json_t *request = grant_keys(GRANT_PREFIX, SITE_GROUPS, "");
    json_auto_t *reply = NULL;
    int r;

    (void)json_object_set_new(request, "keys_only", json_true());
    r = rpc_call(rpc, V3_READ, "/kv/range", request, &reply, reterr);
    v3_for_each (kv, json_object_get(reply, "kvs")) {
        _cleanup_free_ char *name = key_behind(kv, SITE_GROUPS), *key = key_behind(kv, "");

        if (names_find(names, ARRAY_SIZE(names), strchrnul(name, '/')) >= 0) {
            tree_add(ret, (struct tree_entry){.key = bytes_str(key)});
        }
    }
    return r;
}

/* Lists the keys first, since large bundles lie between them. */
int groups_read_current(struct rpc *rpc, json_t **ret, struct err *reterr)
{
    _cleanup_grant_ struct grant g = {.rpc = rpc};
    _cleanup_tree_ struct tree keys = {0};
    json_auto_t *reads = json_array();

    *ret = json_object();
    g.outcome = list_state(rpc, &keys, &g.err);
    for (size_t i = 0; i < keys.n; i++) {
        const char *key = (const char *)keys.entries[i].key.data;

        if (strcmp(strrchr(key, '/'), SITE_CURRENT) == 0) {
            (void)json_array_append_new(
                reads, json_pack("{s:o}", "request_range", grant_keys(GRANT_KEY, key, "")));
        }
        if (json_array_size(reads) == TXN_OPS_MAX) {
            read_currents(&g, reads, *ret);
        }
    }
    read_currents(&g, reads, *ret);
    return grant_outcome(&g, reterr);
}

/* The names come from the store, and become paths in a site. */
static void insert_sorted(json_t *names, const char *name)
{
    size_t i = json_array_size(names);

    while (i > 0 && strcmp(json_string_value(json_array_get(names, i - 1)), name) > 0) {
        i--;
    }
    if (groups_check_name(name, NULL) == 0 && groups_index(names, name) < 0) {
        (void)json_array_insert_new(names, i, json_string(name));
    }
}

static int add_used_names(struct rpc *rpc, json_t *names, struct err *reterr)
{
    json_auto_t *hosts = NULL, *current = NULL;
    int r = groups_read_hosts(rpc, &hosts, reterr);
    const char *name;
    json_t *value;

    if (r == 0) {
        r = groups_read_current(rpc, &current, reterr);
    }
    json_object_foreach(current, name, value)
    {
        if (json_object_size(json_object_get(value, "services")) > 0) {
            insert_sorted(names, name);
        }
    }
    json_object_foreach(hosts, name, value)
    {
        v3_for_each (group, value) {
            insert_sorted(names, json_string_value(group));
        }
    }
    return r;
}

int groups_read_names(struct rpc *rpc, json_t **ret, struct err *reterr)
{
    _cleanup_grant_ struct grant g = {.rpc = rpc};
    json_auto_t *reply = NULL;

    *ret = json_array();
    if (!grant_call(&g, "/auth/role/list", json_object(), DECREE_EPERMISSION_DENIED, &reply)) {
        return g.outcome != 0 ? grant_outcome(&g, reterr) : add_used_names(rpc, *ret, reterr);
    }
    v3_for_each (role, json_object_get(reply, "roles")) {
        insert_sorted(*ret, groups_of_role(role));
    }
    return 0;
}

const char *groups_of_role(const json_t *role)
{
    const char *text = json_string_value(role);
    size_t n = strlen(SITE_GROUP_ROLE);

    return text != NULL && strncmp(text, SITE_GROUP_ROLE, n) == 0 ? text + n : "";
}
