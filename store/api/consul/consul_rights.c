/* Consul leaves out of a list what the caller may not read, and clients rely on that. But a caller
 * without any right in the range gets an error here: an empty list would become an empty file. */
#include "consul_rights.h"

#include <openssl/sha.h>

#include "consul_keys.h"

#define GUEST_ROLE "guest"

const char *consul_token_user(const struct auth *a, struct bytes token)
{
    char prefix[sizeof(CONSUL_TOKEN_ROLE ":") + (size_t)2 * SHA256_DIGEST_LENGTH] =
        CONSUL_TOKEN_ROLE;
    size_t n_roles, at = 0, len = strlen(prefix);
    const struct auth_role *roles = auth_roles(a, &n_roles);
    uint8_t digest[SHA256_DIGEST_LENGTH];

    (void)SHA256(token.data, token.len, digest);
    for (size_t i = 0; i < 2 * sizeof(digest); i++) {
        prefix[len++] = "0123456789abcdef"[digest[i / 2] >> (i % 2 == 0 ? 4 : 0) & 15];
    }
    prefix[len++] = ':';
    for (size_t end = n_roles; at < end;) {
        size_t middle = at + (end - at) / 2;

        if (strcmp(roles[middle].name, prefix) < 0) {
            at = middle + 1;
        } else {
            end = middle;
        }
    }
    for (; at < n_roles && strncmp(roles[at].name, prefix, len) == 0; at++) {
        if (auth_has_role(a, roles[at].name + len, roles[at].name)) {
            return roles[at].name + len;
        }
    }
    return NULL;
}

bool consul_caller_prepare(const struct consul_caller *c)
{
    struct auth *a = store_auth(c->store);

    return c->is_guest ? auth_prepare_role(a, GUEST_ROLE) : auth_prepare(a, c->by.user);
}

bool consul_caller_is_current(const struct consul_caller *c)
{
    const struct auth *a = store_auth(c->store);

    return !auth_is_enabled(a) || (c->by.user != NULL && c->by.auth_revision == auth_revision(a));
}

bool consul_caller_is_known(const struct consul_caller *c)
{
    return !c->is_guest || auth_find_role(store_auth(c->store), GUEST_ROLE) != NULL;
}

bool consul_caller_acts_for(const struct consul_caller *c, const char *user)
{
    const struct auth *a = store_auth(c->store);

    return !auth_is_enabled(a) || strcmp(c->by.user, user) == 0 ||
        (!c->is_guest && auth_is_root(a, c->by.user));
}

bool consul_may_all(const struct consul_caller *c, unsigned rights, struct range_request range)
{
    struct auth *a = store_auth(c->store);

    return !auth_is_enabled(a) ||
        (c->is_guest ? auth_check_role(a, GUEST_ROLE, rights, range.key, range.range_end)
                     : auth_check_keys(a, c->by.user, rights, range.key, range.range_end)) == 0;
}

bool consul_may(const struct consul_caller *c, unsigned rights, struct bytes key)
{
    return consul_may_all(c, rights, (struct range_request){.key = key});
}

/* Does a permission with this right begin within the range? */
static bool begins_within(const struct auth_role *role, unsigned right, struct range_request range)
{
    bool found;

    if (role == NULL) {
        return false;
    }
    for (size_t i = auth_permission_find(role, range.key, (struct bytes){0}, &found);
        i < role->n_permissions && bytes_cmp(role->permissions[i].key, range.range_end) < 0; i++) {
        if ((role->permissions[i].rights & right) != 0) {
            return true;
        }
    }
    return false;
}

bool consul_may_some(const struct consul_caller *c, unsigned right, struct range_request range)
{
    const struct auth *a = store_auth(c->store);
    const struct auth_user *user;

    if (consul_may(c, right, range.key)) {
        return true;
    }
    if (c->is_guest) {
        return begins_within(auth_find_role(a, GUEST_ROLE), right, range);
    }
    user = auth_find_user(a, c->by.user);
    for (size_t i = 0; user != NULL && i < user->n_roles; i++) {
        if (begins_within(auth_find_role(a, user->roles[i]), right, range)) {
            return true;
        }
    }
    return false;
}
