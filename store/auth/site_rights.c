/* Rights are checked when an entry is applied, so a new rule must not change the effect of old
 * entries. These rules begin with the role SITE_GUARD_ROLE. Its entry has format 2, so all members
 * know the rules from there on. */
#include "site_rights.h"

#include "joining.h"
#include "site_keys.h"

static const char *behind(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : NULL;
}

const char *site_group_of_role(const char *role)
{
    return behind(role, SITE_GROUP_ROLE);
}

bool site_is_guarded(const struct auth *a)
{
    return auth_find_role(a, SITE_GUARD_ROLE) != NULL;
}

/* ---- the keys of the site ---- */

static bool overlaps(const struct span *s, struct bytes prefix)
{
    return bytes_starts_with(s->start, prefix) ||
        (bytes_cmp(s->start, prefix) < 0 && span_goes_on_to(s, prefix));
}

static bool has_role(const struct auth *a, const char *user, const char *role)
{
    return user != NULL && auth_has_role(a, user, role);
}

bool site_may_write(const struct auth *a, const char *user, const struct span *keys)
{
    return !overlaps(keys, BYTES_LITERAL(SITE_KEYS)) || !site_is_guarded(a) ||
        (has_role(a, user, SITE_DEPLOY_ROLE) && !overlaps(keys, BYTES_LITERAL(SITE_HOSTS)));
}

static bool is_within_own_group(const struct auth *a, const char *user, const struct span *keys)
{
    _cleanup_free_ char *role = NULL, *end = NULL;
    struct bytes rest, group;

    if (!bytes_starts_with(keys->start, BYTES_LITERAL(SITE_GROUPS))) {
        return false;
    }
    rest = bytes_skip(keys->start, strlen(SITE_GROUPS));
    group = bytes_cut(&rest, '/');
    if (strlen(SITE_GROUPS) + group.len == keys->start.len ||
        memchr(group.data, 0, group.len) != NULL) {
        return false; /* such a range includes the groups whose names begin alike */
    }
    role = xasprintf(SITE_GROUP_ROLE "%.*s", (int)group.len, (const char *)group.data);
    end = xasprintf(SITE_GROUPS "%s0", site_group_of_role(role));
    return has_role(a, user, role) && !span_goes_on_to(keys, bytes_str(end));
}

bool site_hides(const struct auth *a, const char *user, const struct span *keys)
{
    return (overlaps(keys, BYTES_LITERAL(SITE_GROUPS)) ||
               overlaps(keys, BYTES_LITERAL(SITE_VERSIONS))) &&
        site_is_guarded(a) && !has_role(a, user, SITE_DEPLOY_ROLE) &&
        !is_within_own_group(a, user, keys);
}

/* ---- the host's name in a permission ---- */

static const uint8_t *find_word(struct bytes b)
{
    return b.len != 0 ? memmem(b.data, b.len, SITE_HOST_WORD, strlen(SITE_HOST_WORD)) : NULL;
}

/* Only a single key, or a prefix with a final slash: a name could stretch any other range. */
static bool is_pattern(const struct auth_permission *p)
{
    size_t last = p->key.len - 1;

    return p->rights == AUTH_READ && p->key.data[0] == '/' && find_word(p->key) != NULL &&
        (p->range_end.len == 0 ||
            (p->range_end.len == p->key.len && memcmp(p->key.data, p->range_end.data, last) == 0 &&
                p->key.data[last] == '/' && p->range_end.data[last] == '0'));
}

static struct bytes filled_in(struct bytes pattern, const char *host, struct arena *arena)
{
    _cleanup_strbuf_ struct strbuf key = {0};

    for (const uint8_t *word; (word = find_word(pattern)) != NULL;) {
        size_t before = (size_t)(word - pattern.data);

        strbuf_append_bytes(&key, bytes_make(pattern.data, before));
        strbuf_append_str(&key, host);
        pattern = bytes_skip(pattern, before + strlen(SITE_HOST_WORD));
    }
    strbuf_append_bytes(&key, pattern);
    return arena_copy(arena, strbuf_bytes(&key));
}

static int compare_keys(const void *a, const void *b)
{
    return bytes_cmp(
        ((const struct auth_permission *)a)->key, ((const struct auth_permission *)b)->key);
}

/* Adds to the list of *out, up to the limit of a role. */
static void add_for_hosts(const struct auth_permission *p, char *const *roles, size_t n_roles,
    struct arena *arena, struct auth_role *out)
{
    for (size_t i = 0; i < n_roles && out->n_permissions < AUTH_PERMISSIONS_MAX; i++) {
        const char *host = behind(roles[i], JOIN_HOST_PREFIX);

        if (host != NULL && join_name_is_valid(host)) {
            struct auth_permission filled = {.rights = AUTH_READ,
                .key = filled_in(p->key, host, arena),
                .range_end = filled_in(p->range_end, host, arena)};

            /* A host named _host must not turn /{{.host}}/ into the values of all hosts. */
            if (!bytes_starts_with(filled.key, BYTES_LITERAL(SITE_HOST_VALUES)) &&
                !bytes_starts_with(filled.key, BYTES_LITERAL(SITE_GROUP_VALUES))) {
                LIST_ADD(out->permissions, out->n_permissions) = filled;
            }
        }
    }
}

struct auth_role site_fill_in_hosts(
    const struct auth *a, char *const *roles, size_t n_roles, struct arena *arena)
{
    struct auth_role ret = {0};

    for (size_t i = 0; i < n_roles; i++) {
        const struct auth_role *group =
            site_group_of_role(roles[i]) != NULL ? auth_find_role(a, roles[i]) : NULL;

        for (size_t k = 0; group != NULL && k < group->n_permissions; k++) {
            if (is_pattern(&group->permissions[k])) {
                add_for_hosts(&group->permissions[k], roles, n_roles, arena, &ret);
            }
        }
    }
    if (ret.permissions != NULL) {
        _cleanup_free_ struct auth_permission *list = ret.permissions;
        size_t bytes = ret.n_permissions * sizeof(*list);

        qsort(list, ret.n_permissions, sizeof(*list), compare_keys);
        ret.permissions = memcpy(arena_alloc(arena, bytes), list, bytes);
    }
    return ret;
}
