/* A deployer grants and revokes two things for an existing group: reading values that the deployer
 * may read, and announcing a single service. A deployer could copy these values to the group
 * anyway.
 *
 * The member that takes the request decides, and marks the entry as checked (struct requester).
 * Members of any release apply such an entry, unless a user or a role has changed meanwhile. So the
 * rule needs no new format, and does not change the effect of an old entry. */
#include "deployer_grants.h"

#include "auth_check.h"
#include "catalog_keys.h"
#include "site_keys.h"
#include "site_rights.h"

/* NULL for any other role. SITE_GUARD_ROLE is no group. */
static const struct auth_role *find_group_role(const struct auth *a, const char *role)
{
    const char *group = role != NULL ? site_group_of_role(role) : NULL;

    return group != NULL && group[0] != '\0' ? auth_find_role(a, role) : NULL;
}

/* A grant replaces the permission for the same range. */
static bool only_concerns_reading(const struct auth_role *role, const struct auth_change *c)
{
    bool exists;
    const size_t i = auth_permission_find(role, c->key, c->range_end, &exists);

    if (exists && role->permissions[i].rights != AUTH_READ) {
        return false;
    }
    return c->action == AUTH_ROLE_REVOKE || c->rights == AUTH_READ;
}

/* The first key after all keys with this prefix, which begins with a slash or an underscore. */
static void find_prefix_end(struct bytes prefix, struct strbuf *ret)
{
    while (prefix.data[prefix.len - 1] == UINT8_MAX) {
        prefix.len--;
    }
    strbuf_append_bytes(ret, bytes_make(prefix.data, prefix.len - 1));
    strbuf_append_char(ret, (char)(prefix.data[prefix.len - 1] + 1));
}

static bool announces_single_service(const struct auth_change *c)
{
    _cleanup_strbuf_ struct strbuf end = {0};
    struct bytes name;

    if (!bytes_starts_with(c->key, BYTES_LITERAL(CATALOG_ANNOUNCE))) {
        return false;
    }
    name = bytes_skip(c->key, strlen(CATALOG_ANNOUNCE));
    if (name.len < 2 || bytes_find(name, BYTES_LITERAL("/"), 0) != name.len - 1) {
        return false;
    }
    find_prefix_end(c->key, &end);
    return bytes_eq(c->range_end, strbuf_bytes(&end));
}

static bool has_only_values(const struct auth_change *c)
{
    if (!bytes_starts_with(c->key, BYTES_LITERAL("/"))) {
        return false;
    }
    if (c->range_end.len == 0) {
        return true;
    }
    return bytes_cmp(c->key, c->range_end) < 0 && bytes_cmp(c->range_end, BYTES_LITERAL("0")) <= 0;
}

static bool may_read(struct auth *a, const char *user, struct bytes key, struct bytes range_end)
{
    while (!auth_prepare(a, user)) {}
    return auth_check_keys(a, user, AUTH_READ, key, range_end) == 0;
}

/* A host of any name may join later. */
static bool may_read_for_any_host(struct auth *a, const char *user, struct bytes key)
{
    const struct bytes prefix =
        bytes_make(key.data, bytes_find(key, BYTES_LITERAL(SITE_HOST_WORD), 0));
    _cleanup_strbuf_ struct strbuf end = {0};

    if (prefix.len == key.len) {
        return true;
    }
    find_prefix_end(prefix, &end);
    return may_read(a, user, prefix, strbuf_bytes(&end));
}

/* Without its own values, a group hears of no further version, and no apply repairs that. */
static bool cuts_group_off(const struct auth_change *c)
{
    _cleanup_free_ char *own = xasprintf(SITE_GROUP_VALUES "%s/", site_group_of_role(c->role));

    return c->action == AUTH_ROLE_REVOKE && bytes_is(c->key, own);
}

bool deployer_may_change(struct auth *a, const char *user, const struct auth_change *c)
{
    const struct auth_role *role;

    if (c->action != AUTH_ROLE_GRANT && c->action != AUTH_ROLE_REVOKE) {
        return false;
    }
    if (user == NULL || !auth_has_role(a, user, SITE_DEPLOY_ROLE) || !site_is_guarded(a)) {
        return false;
    }
    role = find_group_role(a, c->role);
    if (role == NULL || !only_concerns_reading(role, c) || cuts_group_off(c)) {
        return false;
    }
    if (!has_only_values(c)) {
        return announces_single_service(c);
    }
    return may_read(a, user, c->key, c->range_end) && may_read_for_any_host(a, user, c->key);
}
