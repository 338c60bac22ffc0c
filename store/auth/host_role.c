/* Permissions are most of a host's bytes. So a large state (auth_enlarge) keeps each list of
 * prefixes once, as a profile, and the role of a new host only names its profile. A member expands
 * the role when somebody asks for it. A grant or a revocation makes it an ordinary role.
 *
 * allow_all is part of the stored format: a change there changes the rights of joined hosts. */
#include "host_role.h"

#include <inttypes.h>
#include <stdio.h>

#include "auth_internal.h"
#include "crc32c.h"
#include "fleet_keys.h"
#include "plan_keys.h"
#include "site_keys.h"
#include "site_rights.h"

/* ---- permissions ---- */

/* An empty end stands for the single key. */
static void allow(
    struct auth *a, const char *role, unsigned rights, const char *key, const char *end)
{
    struct auth_permission p = {
        .rights = rights, .key = bytes_str(key), .range_end = bytes_str(end)};

    decree_assert(rights != 0 && p.key.len != 0);
    (void)auth_role_grant(a, role, &p);
}

/* A host takes part only in the rollouts of keys that it reads. */
static void allow_rollouts(struct auth *a, const char *role, const char *prefix, const char *end)
{
    static const char *const tops[] = {FLEET_ROLLOUTS, FLEET_TURNS};

    decree_assert(strlen(prefix) >= strlen(end));
    for (size_t i = 0; i < ARRAY_SIZE(tops) && prefix[0] == '/'; i++) {
        _cleanup_free_ char *from = xasprintf("%s%s", tops[i], prefix);
        _cleanup_free_ char *to = xasprintf("%s%s", tops[i], end);

        allow(a, role, AUTH_READ | AUTH_WRITE, from, to);
    }
}

static void allow_plans(struct auth *a, const char *role)
{
    const char *host = role + strlen(JOIN_HOST_PREFIX);
    _cleanup_free_ char *answer = xasprintf(PLAN_ANSWERS "%s", host);
    _cleanup_free_ char *diffs = xasprintf(PLAN_DIFFS "%s/", host);
    _cleanup_free_ char *diffs_end = xasprintf(PLAN_DIFFS "%s0", host);

    decree_assert(strchr(host, '/') == NULL);
    allow(a, role, AUTH_READ, PLAN_OPEN, "");
    allow(a, role, AUTH_WRITE, answer, "");
    allow(a, role, AUTH_WRITE, diffs, diffs_end);
}

static void allow_site(struct auth *a, const char *role)
{
    const char *host = role + strlen(JOIN_HOST_PREFIX);
    _cleanup_free_ char *membership = xasprintf(SITE_HOSTS "%s", host);
    _cleanup_free_ char *values = xasprintf(SITE_HOST_VALUES "%s/", host);
    _cleanup_free_ char *values_end = xasprintf(SITE_HOST_VALUES "%s0", host);

    allow(a, role, AUTH_READ, membership, "");
    allow(a, role, AUTH_READ, values, values_end);
}

static void allow_all(
    struct auth *a, const char *name, const struct trust_token *t, bool has_groups)
{
    static const char *const records[] = {FLEET_HOSTS, FLEET_ALIVE};

    for (size_t i = 0; i < ARRAY_SIZE(records); i++) {
        _cleanup_free_ char *key = xasprintf("%s%s", records[i], name + strlen(JOIN_HOST_PREFIX));

        allow(a, name, AUTH_READ | AUTH_WRITE, key, "");
    }
    for (size_t i = 0; i < t->n_prefixes; i++) {
        _cleanup_free_ char *end = xstrdup(t->prefixes[i]);

        if (site_group_of_role(t->prefixes[i]) != NULL && has_groups) {
            allow_site(a, name);
            continue;
        }
        ((uint8_t *)end)[strlen(end) - 1]++;
        allow_rollouts(a, name, t->prefixes[i], end);
        allow(a, name, AUTH_READ, t->prefixes[i], end);
    }
    allow_plans(a, name);
}

/* ---- profiles: tokens without a secret and an end, named by their checksum ---- */

struct profile_name {
    char text[2 * sizeof(uint32_t) + 1];
};

static struct profile_name profile_name(uint32_t profile)
{
    struct profile_name name;

    (void)snprintf(name.text, sizeof(name.text), "%" PRIx32, profile);
    return name;
}

static struct bytes profile_find(const struct auth *a, uint32_t profile)
{
    return auth_record(a, AUTH_PROFILES, profile_name(profile).text);
}

/* Returns 0 if other prefixes have the same checksum. */
static uint32_t profile_add(struct auth *a, struct trust_token t)
{
    _cleanup_strbuf_ struct strbuf encoded = {0};
    uint32_t profile;

    t.secret = (struct digest){0};
    t.end_s = 0;
    trust_token_encode(&t, &encoded);
    profile = crc32c(0, encoded.data, encoded.len) | 1;
    if (profile_find(a, profile).len == 0) {
        auth_record_set(a, AUTH_PROFILES, profile_name(profile).text, strbuf_bytes(&encoded));
    }
    return bytes_eq(profile_find(a, profile), strbuf_bytes(&encoded)) ? profile : 0;
}

void host_role_fill(struct auth *a, const char *name, const struct trust_token *t)
{
    struct auth_role *r = a->roles + (auth_find_role(a, name) - a->roles);
    bool has_groups = site_is_guarded(a), may_share = a->is_large;

    decree_assert(r->n_permissions == 0);
    for (size_t i = 0; i < t->n_prefixes; i++) {
        if (site_group_of_role(t->prefixes[i]) != NULL && has_groups) {
            (void)auth_user_grant(a, name, t->prefixes[i]);
        } else if (site_group_of_role(t->prefixes[i]) != NULL) {
            may_share = false; /* in a profile, this prefix would mean a group */
        }
    }
    a->items_bytes -= auth_role_bytes(r);
    r->profile_ = may_share ? profile_add(a, *t) : 0;
    a->items_bytes += auth_role_bytes(r);
    if (r->profile_ == 0) {
        allow_all(a, name, t, has_groups);
    }
}

/* A loaded state is untrusted: a role with a wrong name or profile allows nothing. */
void host_role_expand(const struct auth *a, struct auth_role *r)
{
    struct trust_token t;

    if (r->profile_ != 0 && r->n_permissions == 0 &&
        bytes_starts_with(bytes_str(r->name), BYTES_LITERAL(JOIN_HOST_PREFIX)) &&
        join_name_is_valid(r->name + strlen(JOIN_HOST_PREFIX)) &&
        trust_token_decode(profile_find(a, r->profile_), &t)) {
        struct auth_role full = {.name = r->name};
        struct auth scratch = {.roles = &full, .n_roles = 1, .items_bytes = auth_role_bytes(&full)};

        allow_all(&scratch, r->name, &t, true);
        r->permissions = full.permissions;
        r->n_permissions = full.n_permissions;
        r->permissions_bytes_ = full.permissions_bytes_;
    }
}

void host_role_drop_profile(struct auth *a, struct auth_role *r)
{
    uint32_t profile = r->profile_;

    if (profile == 0) {
        return;
    }
    r->profile_ = 0;
    for (size_t i = 0; i < a->n_roles; i++) {
        if (a->roles[i].profile_ == profile) {
            return;
        }
    }
    auth_record_set(a, AUTH_PROFILES, profile_name(profile).text, (struct bytes){0});
}

struct bytes host_role_marker_from(
    const struct auth *a, const struct auth_role *r, struct bytes start)
{
    struct bytes least = {0};
    struct trust_token t;

    if (r->profile_ == 0 || !trust_token_decode(profile_find(a, r->profile_), &t)) {
        size_t i = auth_permission_find(r, start, (struct bytes){0}, &(bool){false});

        return i < r->n_permissions ? r->permissions[i].key : least;
    }
    for (size_t i = 0; i < t.n_prefixes; i++) {
        struct bytes key = bytes_str(t.prefixes[i]);

        if (bytes_cmp(key, start) >= 0 && (least.len == 0 || bytes_cmp(key, least) < 0)) {
            least = key;
        }
    }
    return least;
}
