/* The registration of an agent gives it the roles of its token (store/auth/trust.c). The key with
 * its groups follows in a second entry, before the host gets its certificate. So a host that failed
 * in between asks again.
 *
 * The key also keeps the name taken: a new machine chooses its own name, and must not get the
 * values or groups of another machine by it. After an expiry, "key" names the host's key, and
 * "former" its groups. A certificate is of use only with the private key, so only this host gets
 * them back. */
#include "host_groups.h"

#include <jansson.h>

#include "base64.h"
#include "fleet_keys.h"
#include "site_keys.h"
#include "site_rights.h"

struct membership {
    struct bytes key, notice; /* in the arena */
    int64_t revision;         /* 0: the key is absent */
    json_t *value;            /* owned; NULL if it is absent or no JSON */
};

static void membership_deinit(struct membership *m)
{
    json_decref(m->value);
}

/* Empty if the arena is full. A zero byte follows the key. */
static struct bytes key_of(struct arena *arena, const char *top, const char *host, const char *rest)
{
    _cleanup_free_ char *key = xasprintf("%s%s%s", top, host, rest);

    return arena_copy(arena, bytes_str(key));
}

static int membership_read(
    struct store *store, const char *host, struct arena *arena, struct membership *ret)
{
    const struct kv *kv;

    ret->key = key_of(arena, SITE_HOSTS, host, "");
    ret->notice = key_of(arena, SITE_HOST_VALUES, host, SITE_NOTICE);
    if (ret->key.data == NULL || ret->notice.data == NULL) {
        return DECREE_ETOO_LARGE;
    }
    if (!store_peek(store, ret->key, arena, &kv)) {
        return DECREE_ETOO_MANY_REQUESTS;
    }
    if (kv != NULL) {
        ret->revision = kv->mod_revision;
        ret->value = json_loadb((const char *)kv->value.data, kv->value.len, 0, NULL);
    }
    return 0;
}

static struct compare is_unchanged(const struct membership *m)
{
    return (struct compare){
        .result = COMPARE_EQUAL, .target = COMPARE_MOD, .key = m->key, .number = m->revision};
}

static struct bytes text_of(const json_t *object, struct arena *arena)
{
    _cleanup_free_ char *text = json_dumps(object, JSON_COMPACT);

    return arena_copy(arena, bytes_str(text));
}

static json_t *key_json(const struct digest *key)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    base64_encode(&text, digest_bytes(key));
    return json_string(strbuf_cstr(&text));
}

static bool has_name(const json_t *names, const json_t *name)
{
    size_t i = json_array_size(names);

    while (i > 0 && !json_equal(json_array_get(names, i - 1), name)) {
        i--;
    }
    return i > 0;
}

/* ---- joining ---- */

static int write_groups(const struct membership *m, json_t *groups, json_t *of_token,
    struct arena *arena, struct store_call *ret)
{
    json_auto_t *object = json_pack("{s:O, s:O}", "groups", groups, "token", of_token);
    struct bytes value = text_of(object, arena);
    struct compare *compare = arena_alloc(arena, sizeof(*compare));
    struct txn_op *puts = arena_calloc(arena, 2, sizeof(*puts));

    if (value.data == NULL || compare == NULL || puts == NULL) {
        return DECREE_ETOO_LARGE;
    }
    *compare = is_unchanged(m);
    puts[0] = (struct txn_op){.kind = OP_PUT, .put = {.key = m->key, .value = value}};
    puts[1] = (struct txn_op){.kind = OP_PUT, .put = {.key = m->notice, .value = value}};
    *ret = (struct store_call){.kind = STORE_TXN,
        .txn = {.compares = compare, .n_compares = 1, .success = puts, .n_success = 2}};
    return HOST_GROUPS_WRITE;
}

/* A host that returns gets the roles of its former groups one by one, and then their list. */
static int write_former_groups(const struct auth *a, const char *user, const struct membership *m,
    json_t *of_token, struct arena *arena, struct store_call *ret)
{
    json_auto_t *all = json_array(), *groups = json_array();

    (void)json_array_extend(all, json_object_get(m->value, "former"));
    (void)json_array_extend(all, of_token);
    for (size_t i = 0; i < json_array_size(all); i++) {
        json_t *group = json_array_get(all, i);
        const char *name = json_is_string(group) ? json_string_value(group) : "";
        const char *role = (const char *)key_of(arena, SITE_GROUP_ROLE, name, "").data;

        if (role == NULL || name[0] == '\0' || auth_find_role(a, role) == NULL) {
            continue;
        }
        if (!auth_has_role(a, user, role)) {
            *ret = (struct store_call){.kind = STORE_AUTH,
                .auth = {.action = AUTH_USER_GRANT,
                    .name = (const char *)arena_copy(arena, bytes_str(user)).data,
                    .role = role}};
            return ret->auth.name != NULL ? HOST_GROUPS_WRITE : DECREE_ETOO_LARGE;
        }
        if (!has_name(groups, group)) {
            (void)json_array_append(groups, group);
        }
    }
    return write_groups(m, groups, of_token, arena, ret);
}

/* A public key is no secret, so a token adds no group to a registered agent. */
static int list_groups(const struct auth *a, const struct trust_token *t, const char *host,
    bool is_registered, json_t *out, struct err *reterr)
{
    _cleanup_free_ char *user = xasprintf(JOIN_HOST_PREFIX "%s", host);

    for (size_t i = 0; i < t->n_prefixes; i++) {
        const char *role = t->prefixes[i], *group = site_group_of_role(role);

        if (group == NULL) {
            continue;
        }
        if (auth_find_role(a, role) == NULL) {
            return err_set(reterr, HOST_GROUPS_REFUSED,
                "the token's group %s is deleted: make a new token (decree token create)", group);
        }
        if (t->kind == JOIN_AGENT && is_registered && !auth_has_role(a, user, role)) {
            return err_set(reterr, HOST_GROUPS_REFUSED,
                "%s has joined before, and is not in the group %s: add it first (decree group add "
                "%s %s)",
                host, group, group, host);
        }
        (void)json_array_append_new(out, json_string(group));
    }
    return 0;
}

static int refuse_name(const char *host, struct err *reterr)
{
    return err_set(reterr, HOST_GROUPS_NAME_TAKEN,
        "another host has had the name %s, which may have groups or values: choose another --name, "
        "or free the name first (decree hosts forget %s)",
        host, host);
}

/* A removed member or an agent with a password may have values, but only a record. */
static int refuse_reported_name(
    struct store *store, const char *host, struct arena *arena, struct err *reterr)
{
    _cleanup_free_ char *key = xasprintf(FLEET_HOSTS "%s", host);
    const struct kv *record;

    if (!store_peek(store, bytes_str(key), arena, &record)) {
        return DECREE_ETOO_MANY_REQUESTS;
    }
    return record != NULL ? refuse_name(host, reterr) : 0;
}

/* The name of a removed member needs a token for all its groups, and for its own values. */
static bool is_vacant_for(
    const struct membership *m, const struct trust_token *t, const json_t *of_token)
{
    const json_t *groups = json_object_get(m->value, "groups");
    const char *prefix = json_string_value(json_object_get(m->value, "vacant"));

    if (prefix == NULL || t->kind != JOIN_AGENT) {
        return false;
    }
    for (size_t i = 0; i < json_array_size(groups); i++) {
        if (!has_name(of_token, json_array_get(groups, i))) {
            return false;
        }
    }
    return prefix[0] == '\0' || names_find(t->prefixes, t->n_prefixes, prefix) >= 0;
}

/* The mark of a vacant name must go when a member takes the name. It would not guard the values
 * that the host gets later. */
static bool fills_vacancy(const struct membership *m, const struct joining_host *h)
{
    if (h->token->kind == JOIN_AGENT || !h->is_registered) {
        return false;
    }
    return json_object_get(m->value, "vacant") != NULL &&
        json_object_get(m->value, "groups") != NULL;
}

/* A repeated join finds the agent revoked already. */
static bool is_promotion(const struct auth *a, const struct joining_host *h, const char *agent)
{
    if (h->agent_key == NULL || h->token->kind == JOIN_AGENT) {
        return false;
    }
    return trust_standing(a, agent, h->agent_key) == TRUST_REGISTERED || !trust_is_taken(a, agent);
}

/* An agent that becomes a member keeps its groups in their order, and gains the token's groups. */
static int add_groups(const struct joining_host *h, const struct membership *m, json_t *of_token,
    struct arena *arena, struct store_call *ret, struct err *reterr)
{
    json_auto_t *groups = json_array();
    size_t n_before;

    (void)json_array_extend(groups, json_object_get(m->value, "groups"));
    n_before = json_array_size(groups);
    for (size_t i = 0; i < json_array_size(of_token); i++) {
        if (!has_name(groups, json_array_get(of_token, i))) {
            (void)json_array_append(groups, json_array_get(of_token, i));
        }
    }
    if (json_array_size(groups) > SITE_HOST_GROUPS_MAX) {
        return err_set(reterr, HOST_GROUPS_REFUSED,
            "%s would be in more than %d groups: use a token without --group", h->name,
            SITE_HOST_GROUPS_MAX);
    }
    return h->is_registered && json_array_size(groups) > n_before
        ? write_groups(m, groups, of_token, arena, ret)
        : 0;
}

int host_groups_join(struct store *store, const struct joining_host *h, struct arena *arena,
    struct store_call *ret, struct err *reterr)
{
    const struct auth *a = store_auth(store);
    const struct trust_token *t = h->token;
    const char *host = h->name;
    bool is_registered = h->is_registered, returns;
    _cleanup_free_ char *agent = xasprintf(JOIN_HOST_PREFIX "%s", host);
    _cleanup_(membership_deinit) struct membership m = {0};
    json_auto_t *groups = json_array(), *key = key_json(h->key);
    int err;

    if (!site_is_guarded(a)) {
        return 0;
    }
    err = list_groups(a, t, host, is_registered, groups, reterr);
    if (err != 0) {
        return err;
    }
    err = membership_read(store, host, arena, &m);
    if (err != 0) {
        return err;
    }
    if (fills_vacancy(&m, h)) {
        return write_groups(&m, json_object_get(m.value, "groups"), groups, arena, ret);
    }
    if (is_promotion(a, h, agent)) {
        return add_groups(h, &m, groups, arena, ret, reterr);
    }
    if (is_vacant_for(&m, t, groups)) {
        return is_registered ? write_groups(&m, groups, groups, arena, ret) : 0;
    }
    returns = json_equal(json_object_get(m.value, "key"), key);
    if (t->kind == JOIN_AGENT && !is_registered && m.revision != 0 && !returns) {
        return refuse_name(host, reterr);
    }
    if (json_array_size(groups) == 0 && !(returns && t->kind == JOIN_AGENT)) {
        return 0;
    }
    if (t->kind == JOIN_AGENT) {
        return !is_registered ? refuse_reported_name(store, host, arena, reterr)
            : returns         ? write_former_groups(a, agent, &m, groups, arena, ret)
            : m.revision == 0 ? write_groups(&m, groups, groups, arena, ret)
                              : 0;
    }
    /* A member is root, and may take the name of an earlier member. */
    if (trust_is_taken(a, agent)) {
        return refuse_name(host, reterr);
    }
    return is_registered && !json_equal(json_object_get(m.value, "groups"), groups)
        ? write_groups(&m, groups, groups, arena, ret)
        : 0;
}

/* ---- expiry ---- */

/* Also true for the key that an earlier expiry has left. */
static bool has_further_groups(const struct membership *m)
{
    const json_t *groups = json_object_get(m->value, "groups");
    const json_t *of_token = json_object_get(m->value, "token");
    size_t n_known = 0;

    for (size_t i = 0; i < json_array_size(groups); i++) {
        n_known += has_name(of_token, json_array_get(groups, i));
    }
    return m->revision != 0 && (of_token == NULL || n_known < json_array_size(groups));
}

static struct compare has_no_keys(struct bytes from, struct bytes end)
{
    return (struct compare){
        .result = COMPARE_EQUAL, .target = COMPARE_MOD, .key = from, .range_end = end};
}

/* A repeated expiry finds neither the key nor the groups any more. */
static struct bytes reservation(
    const struct membership *m, const struct digest *key, struct arena *arena)
{
    json_auto_t *value = key == NULL && json_object_get(m->value, "key") != NULL
        ? json_incref(m->value)
        : json_pack("{s:[], s:o*, s:O*}", "groups", "key", key != NULL ? key_json(key) : NULL,
              "former", json_object_get(m->value, "groups"));

    return text_of(value, arena);
}

int host_groups_expire(struct store *store, const char *host, const struct digest *key,
    struct arena *arena, struct txn_request *ret)
{
    _cleanup_(membership_deinit) struct membership m = {0};
    struct compare *compares = arena_calloc(arena, 3, sizeof(*compares));
    struct txn_op *ops = arena_calloc(arena, 3, sizeof(*ops));
    int err = membership_read(store, host, arena, &m);

    decree_assert(arena->limit == 0);
    *ret = (struct txn_request){0};
    if (err < 0 || !site_is_guarded(store_auth(store))) {
        return err;
    }
    compares[0] = is_unchanged(&m);
    compares[1] = has_no_keys(key_of(arena, SITE_HOST_VALUES, host, "/"), m.notice);
    compares[2] = has_no_keys(
        bytes_make(m.notice.data, m.notice.len + 1), key_of(arena, SITE_HOST_VALUES, host, "0"));
    /* The first two free the name, the last two keep it taken. */
    ops[0] = (struct txn_op){.kind = OP_DELETE, .del.key = m.key};
    ops[1] = (struct txn_op){.kind = OP_DELETE, .del.key = m.notice};
    ops[2] = (struct txn_op){
        .kind = OP_PUT, .put = {.key = m.key, .value = reservation(&m, key, arena)}};
    *ret = (struct txn_request){.compares = compares,
        .n_compares = 3,
        .success = has_further_groups(&m) ? ops + 1 : ops,
        .n_success = 2,
        .failure = ops + 1,
        .n_failure = 2};
    return 0;
}
