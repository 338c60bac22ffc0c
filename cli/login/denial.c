#include "denial.h"

#include "escape.h"
#include "host_login.h"
#include "joined_host.h"
#include "shell_word.h"

#define LOCK_KEYS OWN_KEYS "locks/"

/* ---- the remedy ---- */

static bool lies_below(const char *key, const char *prefix)
{
    return bytes_starts_with(bytes_str(key), bytes_str(prefix));
}

static bool touches(struct selection keys, const char *prefix)
{
    return lies_below(keys.key, prefix) || (keys.is_prefix && lies_below(prefix, keys.key));
}

static bool is_grantable(struct denied_login login, struct selection keys)
{
    /* Decree's own roles hold these keys, and a writer could forge the results of hosts. */
    if (touches(keys, OWN_KEYS) && !lies_below(keys.key, LOCK_KEYS)) {
        return false;
    }
    if (login.host == nullptr) {
        return true;
    }
    /* A host reads its own values already, and must not get the secrets of other hosts. */
    return !touches(keys, SITE_HOST_VALUES) && !touches(keys, SITE_GROUP_VALUES);
}

static char *grant_to_role(const char *role, struct denied_keys denied)
{
    _cleanup_free_ char *role_word = shell_word(role), *key_word = shell_word(denied.keys.key);

    return xasprintf("decree role grant-permission %s %s %s%s%s", role_word,
        denied.writes ? "readwrite" : "read", denied.keys.is_prefix ? "--prefix " : "",
        denied.keys.key[0] == '-' ? "-- " : "", key_word);
}

static char *grant_to_group(const char *group, struct denied_keys denied)
{
    _cleanup_free_ char *role = xasprintf(SITE_GROUP_ROLE "%s", group);

    if (denied.writes || denied.keys.key[0] != '/') {
        return grant_to_role(role, denied);
    }
    /* The next apply would revoke a plain permission to read values. For a group, the prefix
     * "/a/" includes the key "/a". */
    _cleanup_free_ char *prefix =
        xasprintf("%s%s", denied.keys.key, denied.keys.is_prefix ? "" : "/");
    _cleanup_free_ char *group_word = shell_word(group), *prefix_word = shell_word(prefix);

    return xasprintf(FLEET_GRANT " --group %s %s", group_word, prefix_word);
}

/* Other users may share any other role of this user, and would get the permission too. */
static char *grant_to_user(struct denied_login login, struct denied_keys denied)
{
    _cleanup_free_ char *name = shell_word(login.user), *grant = grant_to_role(login.user, denied);

    if (login.has_own_role) {
        return TAKE_PTR(grant);
    }
    return xasprintf(
        "decree role add %s && decree user grant-role %s %s && %s", name, name, name, grant);
}

char *denial_remedy(struct denied_login login, struct denied_keys denied)
{
    if (!is_grantable(login, denied.keys)) {
        return nullptr;
    }
    if (login.group != nullptr) {
        return grant_to_group(login.group, denied);
    }
    if (login.host != nullptr) {
        _cleanup_free_ char *role = xasprintf(JOIN_HOST_PREFIX "%s", login.host);

        return grant_to_role(role, denied);
    }
    return login.user != nullptr ? grant_to_user(login, denied) : grant_to_role("ROLE", denied);
}

/* ---- who is denied ---- */

static char *remedy_for_host(const struct cli *cli, const char *host, struct denied_keys denied)
{
    json_auto_t *groups = joined_host_groups(cli);
    const char *group = json_string_value(json_array_get(groups, 0));

    return denial_remedy((struct denied_login){.host = host, .group = group}, denied);
}

/* Each user may read the list of the user's own roles. */
static bool has_own_role(struct rpc *rpc, const char *user)
{
    json_auto_t *reply = nullptr;

    if (rpc_call(rpc, V3_READ, "/auth/user/get", json_pack("{s:s}", "name", user), &reply,
            nullptr) != 0) {
        return false;
    }
    v3_for_each (role, json_object_get(reply, "roles")) {
        if (json_is_string(role) && strcmp(json_string_value(role), user) == 0) {
            return true;
        }
    }
    return false;
}

static char *remedy_for_user(struct rpc *rpc, struct denied_keys denied)
{
    json_auto_t *overview = nullptr;
    _cleanup_free_ char *user = nullptr;
    struct denied_login login = {};

    /* etcd does not name the user. */
    if (rpc_call(rpc, V3_READ, V3_OVERVIEW, json_object(), &overview, nullptr) == 0 &&
        v3_bytes(overview, "user", &user).len > 0) {
        login = (struct denied_login){.user = user, .has_own_role = has_own_role(rpc, user)};
    }
    return denial_remedy(login, denied);
}

/* ---- the message ---- */

int denial_advise(const struct cli *cli, int outcome, struct denied_keys denied, struct err *reterr)
{
    if (outcome != V3_REFUSED || reterr->cause != DECREE_EPERMISSION_DENIED) {
        return outcome;
    }
    if (host_login_stands_in(cli)) { /* the remedy is a new login */
        return outcome;
    }
    _cleanup_free_ char *host = joined_host_name(cli);
    _cleanup_free_ char *remedy =
        host != nullptr ? remedy_for_host(cli, host, denied) : remedy_for_user(cli->rpc, denied);
    _cleanup_free_ char *key = text_escaped(bytes_str(denied.keys.key));

    if (remedy == nullptr) {
        return outcome;
    }
    return err_set(reterr, outcome,
        "permission denied: %s may not %s %s. Root can allow it, on a member:\n  %s",
        host != nullptr ? "this host" : "this login", denied.writes ? "write" : "read", key,
        remedy);
}

int denial_advise_range(
    const struct cli *cli, int outcome, const struct args *args, bool writes, struct err *reterr)
{
    const struct selection keys = {
        args->n_words > 0 ? args->words[0] : "", args_has(args, FLAG_PREFIX)};

    if (args->n_words > 1 || args_has(args, FLAG_FROM_KEY)) {
        return outcome;
    }
    return denial_advise(cli, outcome, (struct denied_keys){keys, writes}, reterr);
}
