/* A right is wide if its range includes all of SITE_HOST_VALUES or all of SITE_GROUP_VALUES. It is
 * harmful with holders that are many or exposed: hosts, groups, guests and Consul's clients. */
#include "wide_grant.h"

#include "fleet_keys.h"
#include "hint.h"
#include "joining.h"
#include "shell_word.h"
#include "table.h"

#define GUEST "guest"

static void warn(const char *subject, const char *remedy)
{
    hint_printf(stderr,
        "decree: warning: %s covers " SITE_HOST_VALUES " or " SITE_GROUP_VALUES
        ", with the values and secrets of all other hosts. Grant narrower prefixes instead, and "
        "%s\n",
        subject, remedy);
}

static bool covers_prefix(struct bytes start, struct bytes end, const char *prefix)
{
    _cleanup_free_ char *prefix_end = xstrdup(prefix);

    prefix_end[strlen(prefix) - 1]++;
    return bytes_cmp(start, bytes_str(prefix)) <= 0 &&
        (bytes_eq(end, BYTES_LITERAL("\0")) || bytes_cmp(bytes_str(prefix_end), end) <= 0);
}

static bool is_wide(const json_t *permission)
{
    _cleanup_free_ char *start_memory = NULL, *end_memory = NULL;
    struct bytes start = v3_bytes(permission, "key", &start_memory);
    struct bytes end = v3_bytes(permission, "range_end", &end_memory);

    return covers_prefix(start, end, SITE_HOST_VALUES) ||
        covers_prefix(start, end, SITE_GROUP_VALUES);
}

static bool is_wide_role(struct rpc *rpc, const char *role)
{
    json_auto_t *reply = NULL;
    bool found = strcmp(role, "root") == 0;

    (void)rpc_call(rpc, V3_READ, "/auth/role/get", json_pack("{s:s}", "role", role), &reply, NULL);
    v3_for_each (permission, json_object_get(reply, "perm")) {
        found = found || is_wide(permission);
    }
    return found;
}

static bool is_exposed(const char *name)
{
    return strcmp(name, GUEST) == 0 ||
        bytes_starts_with(bytes_str(name), BYTES_LITERAL(JOIN_HOST_PREFIX)) ||
        bytes_starts_with(bytes_str(name), BYTES_LITERAL(SITE_GROUP_ROLE));
}

static void check_role_of(struct rpc *rpc, const char *user, const char *role)
{
    _cleanup_free_ char *user_word = shell_word(user), *role_word = shell_word(role);
    _cleanup_free_ char *subject = xasprintf("the role %s of %s", role_word, user_word);
    _cleanup_free_ char *remedy =
        xasprintf("run: decree user revoke-role %s %s", user_word, role_word);

    if (is_wide_role(rpc, role)) {
        warn(subject, remedy);
    }
}

void wide_grant_check_prefix(const char *prefix, const char *remedy)
{
    _cleanup_free_ char *subject = xasprintf("the prefix %s", prefix);

    if (prefix[0] != '\0' && fleet_grant_is_wide(prefix)) {
        warn(subject, remedy);
    }
}

void wide_grant_check_permission(const char *role, const json_t *permission)
{
    if (is_exposed(role) && is_wide(permission)) {
        warn("this permission", "repeat the role and the keys with: decree role revoke-permission");
    }
}

void wide_grant_check_membership(struct rpc *rpc, const char *user, const char *role)
{
    if (is_exposed(user)) {
        check_role_of(rpc, user, role);
    }
}

void wide_grant_check_token(struct rpc *rpc, const char *user)
{
    json_auto_t *reply = NULL;

    (void)rpc_call(rpc, V3_READ, "/auth/user/get", json_pack("{s:s}", "name", user), &reply, NULL);
    v3_for_each (role, json_object_get(reply, "roles")) {
        if (json_is_string(role)) {
            check_role_of(rpc, user, json_string_value(role));
        }
    }
}
