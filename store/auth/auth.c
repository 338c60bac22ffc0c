/* Users and roles are arrays in the order of their names. Each joined host has a user and a role,
 * so there may be thousands: a change counts only its own bytes, and other users keep their merged
 * rights. */
#include "auth.h"

#include "auth_internal.h"
#include "host_role.h"
#include "site_keys.h"
#include "site_rights.h"
#include "trust.h"

enum {
    ROLE_STEPS = 3,             /* of a merge, to find a role */
    JOINING_BYTES = 256 * 1024, /* room for the hosts whose entries are under way */
};

/* ---- sorted arrays ---- */

/* Returns the index of the name among n items of a size, each of which begins with its name, or
 * where the name belongs. */
static size_t find(const void *items, size_t n, size_t size, const char *name, bool *ret_found)
{
    size_t low = 0, high = n;

    decree_assert(size >= sizeof(char *) && (items != NULL || n == 0));
    *ret_found = false;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int order = strcmp(*(char *const *)((const char *)items + middle * size), name);

        if (order == 0) {
            *ret_found = true;
            return middle;
        }
        low = order < 0 ? middle + 1 : low;
        high = order < 0 ? high : middle;
    }
    return low;
}

/* Makes room for an item at index i. */
static void *insert(void *items, size_t n, size_t size, size_t i)
{
    char *list = xgrow_list(items, n, size);

    decree_assert(i <= n);
    memmove(list + (i + 1) * size, list + i * size, (n - i) * size);
    return list;
}

static void take_out(void *items, size_t n, size_t size, size_t i)
{
    char *list = items;

    decree_assert(i < n);
    memmove(list + i * size, list + (i + 1) * size, (n - i - 1) * size);
}

/* Returns the item with this name, or NULL. */
static void *named(void *items, size_t n, size_t size, const char *name)
{
    bool found;
    size_t i = find(items, n, size, name, &found);

    decree_assert(i + found <= n);
    return found ? (char *)items + i * size : NULL;
}

/* Returns the role with its permissions, or NULL. */
static struct auth_role *role_named(const struct auth *a, const char *name)
{
    struct auth_role *r = named(a->roles, a->n_roles, sizeof(*r), name);

    if (r != NULL) {
        host_role_expand(a, r);
    }
    return r;
}

/* ---- life ---- */

struct auth *auth_new(void)
{
    struct auth *a = xcalloc(1, sizeof(*a));

    a->revision = 1;
    decree_assert(auth_is_manageable(a));
    return a;
}

static void user_deinit(struct auth_user *u)
{
    decree_assert(u->roles != NULL || u->n_roles == 0);
    rights_free(u->rights_);
    for (size_t i = 0; i < u->n_roles; i++) {
        free(u->roles[i]);
    }
    free(u->roles);
    free(u->name);
    free(u->hash);
}

static void permission_deinit(struct auth_permission *p)
{
    decree_assert(p->key.data[p->key.len] == 0); /* from auth_bytes_copy */
    free((void *)(uintptr_t)p->key.data);
    free((void *)(uintptr_t)p->range_end.data);
}

static void role_deinit(struct auth_role *r)
{
    decree_assert(r->permissions != NULL || r->n_permissions == 0);
    for (size_t i = 0; i < r->n_permissions; i++) {
        permission_deinit(&r->permissions[i]);
    }
    rights_free(r->rights_);
    free(r->permissions);
    free(r->name);
}

static void record_deinit(struct auth_record *r)
{
    decree_assert(r->value.len > 0);
    free(r->name);
    free((void *)(uintptr_t)r->value.data);
}

struct auth *auth_free(struct auth *a)
{
    decree_assert(a == NULL || a->secret_len <= sizeof(a->secret));
    if (a != NULL) {
        for (size_t i = 0; i < a->n_users; i++) {
            user_deinit(&a->users[i]);
        }
        for (size_t i = 0; i < a->n_roles; i++) {
            role_deinit(&a->roles[i]);
        }
        for (struct table *t = a->tables; t < a->tables + AUTH_TABLE_END; t++) {
            for (size_t i = 0; i < t->n; i++) {
                record_deinit(&t->records[i]);
            }
            free(t->records);
        }
        free(a->users);
        free(a->roles);
        explicit_bzero(a->secret, sizeof(a->secret));
        free(a);
    }
    return NULL;
}

bool auth_is_enabled(const struct auth *a)
{
    decree_assert(!a->is_enabled || a->n_users > 0); /* root stays */
    return a->is_enabled;
}

uint64_t auth_revision(const struct auth *a)
{
    decree_assert(!a->is_enabled || a->n_users > 0); /* root stays */
    return a->revision;
}

bool auth_is_manageable(const struct auth *a)
{
    decree_assert(a->users != NULL || a->n_users == 0);
    return !a->is_enabled || auth_is_root(a, AUTH_ROOT);
}

/* ---- around each change ---- */

static int changed(struct auth *a)
{
    decree_assert(auth_is_manageable(a));
    a->revision++;
    return 0;
}

static void forget_rights(struct auth_user *u)
{
    u->rights_ = rights_free(u->rights_);
}

static void user_will_change(struct auth *a, struct auth_user *u)
{
    decree_assert(a->items_bytes >= auth_user_bytes(u));
    a->items_bytes -= auth_user_bytes(u);
    forget_rights(u);
}

static int user_changed(struct auth *a, const struct auth_user *u)
{
    decree_assert(u >= a->users && u < a->users + a->n_users);
    a->items_bytes += auth_user_bytes(u);
    return changed(a);
}

static bool has_role(const struct auth_user *u, const char *role)
{
    decree_assert(u->roles != NULL || u->n_roles == 0);
    return named(u->roles, u->n_roles, sizeof(*u->roles), role) != NULL;
}

static void role_will_change(struct auth *a, struct auth_role *r)
{
    decree_assert(r >= a->roles && r < a->roles + a->n_roles);
    a->items_bytes -= auth_role_bytes(r);
    host_role_drop_profile(a, r);
    for (size_t i = 0; r->is_in_rights_ && i < a->n_users; i++) {
        if (a->users[i].rights_ != NULL && has_role(&a->users[i], r->name)) {
            forget_rights(&a->users[i]);
        }
    }
    r->is_in_rights_ = false;
    r->rights_ = rights_free(r->rights_);
}

static int role_changed(struct auth *a, const struct auth_role *r)
{
    decree_assert(r >= a->roles && r < a->roles + a->n_roles);
    a->items_bytes += auth_role_bytes(r);
    return changed(a);
}

/* ---- on and off ---- */

int auth_enable(struct auth *a)
{
    if (auth_find_user(a, AUTH_ROOT) == NULL) {
        return DECREE_EROOT_USER_MISSING;
    }
    if (!auth_is_root(a, AUTH_ROOT)) {
        return DECREE_EROOT_ROLE_MISSING;
    }
    a->is_enabled = true; /* etcd keeps the revision here */
    decree_assert(auth_is_manageable(a));
    return 0;
}

int auth_disable(struct auth *a)
{
    decree_assert(auth_is_manageable(a));
    if (!a->is_enabled) {
        return 0;
    }
    if (a->tables[AUTH_CA].n > 0) {
        return DECREE_EALWAYS_SECURE; /* anybody could make a token, and become a member */
    }
    a->is_enabled = false;
    auth_forget_secret(a);
    return changed(a);
}

void auth_forget_secret(struct auth *a)
{
    decree_assert(a->secret_len <= sizeof(a->secret));
    explicit_bzero(a->secret, sizeof(a->secret));
    a->secret_len = 0;
}

int auth_set_secret(struct auth *a, struct bytes secret)
{
    decree_assert(a->secret_len <= sizeof(a->secret));
    if (secret.len == 0 || secret.len > sizeof(a->secret)) {
        return DECREE_EBAD_REQUEST;
    }
    if (a->secret_len == 0) {
        memcpy(a->secret, secret.data, secret.len);
        a->secret_len = secret.len;
    }
    return 0;
}

struct bytes auth_secret(const struct auth *a)
{
    decree_assert(a->secret_len <= sizeof(a->secret));
    return bytes_make(a->secret, a->secret_len);
}

/* ---- users ---- */

int auth_user_add(struct auth *a, const char *name, const char *hash)
{
    bool found;
    size_t i = find(a->users, a->n_users, sizeof(*a->users), name, &found);

    if (name[0] == '\0') {
        return DECREE_EUSER_EMPTY;
    }
    if (found) {
        return DECREE_EUSER_EXISTS;
    }
    a->users = insert(a->users, a->n_users++, sizeof(*a->users), i);
    a->users[i] = (struct auth_user){.name = xstrdup(name), .hash = xstrdup(hash)};
    decree_assert(i == 0 || strcmp(a->users[i - 1].name, name) < 0);
    return user_changed(a, &a->users[i]);
}

int auth_user_delete(struct auth *a, const char *name)
{
    struct auth_user *u = named(a->users, a->n_users, sizeof(*u), name);

    if (a->is_enabled && strcmp(name, AUTH_ROOT) == 0) {
        return DECREE_EINVALID_AUTH_MANAGEMENT;
    }
    if (u == NULL) {
        return DECREE_EUSER_NOT_FOUND;
    }
    if (join_member_id(name) == 0) {
        auth_record_set(a, AUTH_KEYS, name, (struct bytes){0});
    }
    decree_assert(a->n_users > (a->is_enabled ? 1u : 0u)); /* root stays */
    user_will_change(a, u);
    user_deinit(u);
    take_out(a->users, a->n_users, sizeof(*a->users), (size_t)(u - a->users));
    a->n_users--;
    return changed(a);
}

int auth_user_set_hash(struct auth *a, const char *name, const char *hash)
{
    struct auth_user *u = named(a->users, a->n_users, sizeof(*u), name);

    if (u == NULL) {
        return DECREE_EUSER_NOT_FOUND;
    }
    decree_assert(hash != u->hash);
    user_will_change(a, u);
    free(u->hash);
    u->hash = xstrdup(hash);
    return user_changed(a, u);
}

int auth_user_grant(struct auth *a, const char *name, const char *role)
{
    struct auth_user *u = named(a->users, a->n_users, sizeof(*u), name);
    bool found;
    size_t i;

    if (u == NULL) {
        return DECREE_EUSER_NOT_FOUND;
    }
    if (strcmp(role, AUTH_ROOT) != 0 && auth_find_role(a, role) == NULL) {
        return DECREE_EROLE_NOT_FOUND;
    }
    i = find(u->roles, u->n_roles, sizeof(*u->roles), role, &found);
    if (found) {
        return 0;
    }
    user_will_change(a, u);
    u->roles = insert(u->roles, u->n_roles++, sizeof(*u->roles), i);
    u->roles[i] = xstrdup(role);
    u->roles_bytes_ += auth_name_bytes(role);
    decree_assert(i == 0 || strcmp(u->roles[i - 1], role) < 0);
    return user_changed(a, u);
}

/* Returns the user's copy of the role's name, the caller's; or NULL if the user lacks the role. */
static char *drop_role(struct auth *a, struct auth_user *u, const char *role)
{
    bool found;
    size_t i = find(u->roles, u->n_roles, sizeof(*u->roles), role, &found);
    char *copy = found ? u->roles[i] : NULL;

    decree_assert(found ? i < u->n_roles : i <= u->n_roles);
    if (found) {
        forget_rights(u);
        a->items_bytes -= auth_grants_bytes(u);
        take_out(u->roles, u->n_roles--, sizeof(*u->roles), i);
        u->roles_bytes_ -= auth_name_bytes(role);
        a->items_bytes += auth_grants_bytes(u);
    }
    return copy;
}

int auth_user_revoke(struct auth *a, const char *name, const char *role)
{
    struct auth_user *u = named(a->users, a->n_users, sizeof(*u), name);
    _cleanup_free_ char *copy = NULL;

    decree_assert(auth_is_manageable(a));
    if (a->is_enabled && strcmp(name, AUTH_ROOT) == 0 && strcmp(role, AUTH_ROOT) == 0) {
        return DECREE_EINVALID_AUTH_MANAGEMENT;
    }
    if (u == NULL) {
        return DECREE_EUSER_NOT_FOUND;
    }
    copy = drop_role(a, u, role);
    return copy != NULL ? changed(a) : DECREE_EROLE_NOT_GRANTED;
}

/* ---- roles ---- */

int auth_role_add(struct auth *a, const char *name)
{
    bool found;
    size_t i = find(a->roles, a->n_roles, sizeof(*a->roles), name, &found);

    if (name[0] == '\0') {
        return DECREE_EROLE_EMPTY;
    }
    if (found) {
        return DECREE_EROLE_EXISTS;
    }
    a->roles = insert(a->roles, a->n_roles++, sizeof(*a->roles), i);
    /* Users may have the role root before it exists. */
    a->roles[i] =
        (struct auth_role){.name = xstrdup(name), .is_in_rights_ = strcmp(name, AUTH_ROOT) == 0};
    decree_assert(i == 0 || strcmp(a->roles[i - 1].name, name) < 0);
    return role_changed(a, &a->roles[i]);
}

int auth_role_delete(struct auth *a, const char *name)
{
    struct auth_role *r = named(a->roles, a->n_roles, sizeof(*r), name);

    decree_assert(auth_is_manageable(a));
    if (a->is_enabled && strcmp(name, AUTH_ROOT) == 0) {
        return DECREE_EINVALID_AUTH_MANAGEMENT;
    }
    if (r == NULL) {
        return DECREE_EROLE_NOT_FOUND;
    }
    for (size_t i = 0; i < a->n_users; i++) {
        free(drop_role(a, &a->users[i], name));
    }
    r->is_in_rights_ = false; /* all its users have forgotten theirs */
    role_will_change(a, r);
    role_deinit(r);
    take_out(a->roles, a->n_roles, sizeof(*a->roles), (size_t)(r - a->roles));
    a->n_roles--;
    return changed(a);
}

size_t auth_permission_find(
    const struct auth_role *r, struct bytes key, struct bytes range_end, bool *ret_found)
{
    size_t i = 0;

    *ret_found = false;
    for (size_t end = r->n_permissions; i < end;) {
        size_t middle = i + (end - i) / 2;
        int order = bytes_cmp(r->permissions[middle].key, key);

        order = order != 0 ? order : bytes_cmp(r->permissions[middle].range_end, range_end);
        *ret_found = *ret_found || order == 0;
        if (order < 0) {
            i = middle + 1;
        } else {
            end = middle;
        }
    }
    decree_assert(i <= r->n_permissions);
    return i;
}

struct bytes auth_bytes_copy(struct bytes b)
{
    uint8_t *data = xmalloc(b.len + 1);

    decree_assert(b.data != NULL || b.len == 0);
    if (b.len > 0) {
        memcpy(data, b.data, b.len);
    }
    data[b.len] = 0;
    return bytes_make(data, b.len);
}

bool auth_permission_is_empty(const struct auth_permission *p)
{
    struct key_range range = key_range_parse(p->key, p->range_end);

    decree_assert(p->rights != 0 && p->key.len != 0);
    return key_range_is_empty(&range);
}

int auth_role_grant(struct auth *a, const char *name, const struct auth_permission *p)
{
    struct auth_role *r = role_named(a, name);
    bool found;
    size_t i;

    decree_assert(p->rights <= (AUTH_READ | AUTH_WRITE)); /* auth_load refuses more */
    if (p->rights == 0) {
        return DECREE_EPERMISSION_NOT_GIVEN;
    }
    if (p->key.len == 0 || auth_permission_is_empty(p)) {
        return DECREE_EINVALID_AUTH_MANAGEMENT;
    }
    if (r == NULL) {
        return DECREE_EROLE_NOT_FOUND;
    }
    role_will_change(a, r);
    i = auth_permission_find(r, p->key, p->range_end, &found);
    if (!found) {
        r->permissions = insert(r->permissions, r->n_permissions++, sizeof(*r->permissions), i);
        r->permissions[i] = (struct auth_permission){
            .key = auth_bytes_copy(p->key), .range_end = auth_bytes_copy(p->range_end)};
        r->permissions_bytes_ += auth_permission_bytes(p);
    }
    r->permissions[i].rights = p->rights;
    return role_changed(a, r);
}

int auth_role_revoke(struct auth *a, const char *name, struct bytes key, struct bytes range_end)
{
    struct auth_role *r = role_named(a, name);
    bool found;
    size_t i;

    if (r == NULL) {
        return DECREE_EROLE_NOT_FOUND;
    }
    i = auth_permission_find(r, key, range_end, &found);
    if (!found) {
        return DECREE_EPERMISSION_NOT_GRANTED;
    }
    decree_assert(bytes_eq(r->permissions[i].key, key));
    role_will_change(a, r);
    r->permissions_bytes_ -= auth_permission_bytes(&r->permissions[i]);
    permission_deinit(&r->permissions[i]);
    take_out(r->permissions, r->n_permissions, sizeof(*r->permissions), i);
    r->n_permissions--;
    return role_changed(a, r);
}

/* ---- records ---- */

const struct auth_record *auth_records(const struct auth *a, enum auth_table table, size_t *ret_n)
{
    decree_assert(table < AUTH_TABLE_END);
    *ret_n = a->tables[table].n;
    return a->tables[table].records;
}

struct bytes auth_record(const struct auth *a, enum auth_table table, const char *name)
{
    const struct auth_record *r =
        named(a->tables[table].records, a->tables[table].n, sizeof(*r), name);

    decree_assert(r == NULL || r->value.len > 0);
    return r != NULL ? r->value : (struct bytes){0};
}

void auth_record_set(struct auth *a, enum auth_table table, const char *name, struct bytes value)
{
    struct table *t = &a->tables[table];
    bool found;
    size_t i = find(t->records, t->n, sizeof(*t->records), name, &found);

    if (found) {
        decree_assert(t->records[i].name != name);
        a->items_bytes -= auth_record_bytes(&t->records[i]);
        record_deinit(&t->records[i]);
        take_out(t->records, t->n--, sizeof(*t->records), i);
    }
    if (value.len > 0) {
        t->records = insert(t->records, t->n++, sizeof(*t->records), i);
        t->records[i] =
            (struct auth_record){.name = xstrdup(name), .value = auth_bytes_copy(value)};
        a->items_bytes += auth_record_bytes(&t->records[i]);
    }
}

/* ---- log entries ---- */

static const char *text(const char *s)
{
    return s != NULL ? s : "";
}

static bool has_room(const struct auth *a, const struct auth_change *c)
{
    size_t more = strlen(text(c->name)) + strlen(text(c->role)) + strlen(text(c->hash)) +
        c->key.len + c->range_end.len + c->secret.len;

    decree_assert(c->action != AUTH_CA_SET); /* a full state must not stop a rotation */
    return auth_saved_bytes(a) + more <=
        (size_t)(a->is_large ? AUTH_LARGE_BYTES_MAX : AUTH_BYTES_MAX);
}

bool auth_needs_enlarging(const struct auth *a, const struct auth_change *c)
{
    return !a->is_large && c->action == AUTH_REGISTER &&
        bytes_starts_with(bytes_str(text(c->name)), BYTES_LITERAL(JOIN_HOST_PREFIX)) &&
        auth_saved_bytes(a) > AUTH_BYTES_MAX - JOINING_BYTES;
}

void auth_enlarge(struct auth *a)
{
    a->is_large = true;
}

/* Such a role grows even by a revocation. */
static bool leaves_profile(const struct auth *a, const struct auth_change *c)
{
    const struct auth_role *r = c->action == AUTH_ROLE_REVOKE ? role_named(a, text(c->role)) : NULL;

    return r != NULL && r->profile_ != 0;
}

static bool takes_room(enum auth_action action)
{
    decree_assert(action <= AUTH_ACTION_END);
    return action == AUTH_USER_ADD || action == AUTH_USER_SET_HASH || action == AUTH_USER_GRANT ||
        action == AUTH_ROLE_ADD || action == AUTH_ROLE_GRANT || action == AUTH_TOKEN_ADD ||
        action == AUTH_REGISTER;
}

static int admit_item(size_t name_bytes, bool exists, size_t n, size_t n_max)
{
    decree_assert(!exists || n > 0);
    if (exists) {
        return 0;
    }
    if (name_bytes > AUTH_NAME_BYTES_MAX) {
        return DECREE_EAUTH_NAME_TOO_LONG;
    }
    return n < n_max ? 0 : DECREE_ETOO_MANY_AUTH_ITEMS;
}

int auth_admit(const struct auth *a, const struct auth_change *c)
{
    const char *name = text(c->name), *role = text(c->role);
    const struct auth_role *r = auth_find_role(a, role);
    size_t names_max = AUTH_NAMES_MAX + a->tables[AUTH_KEYS].n; /* hosts do not count */
    bool exists = false;

    decree_assert(c->action <= AUTH_ACTION_END);
    switch (c->action) {
    case AUTH_USER_ADD:
        return admit_item(strlen(name), auth_find_user(a, name) != NULL, a->n_users, names_max);
    case AUTH_ROLE_ADD:
        return admit_item(strlen(role), r != NULL, a->n_roles, names_max);
    case AUTH_ROLE_DELETE:
    case AUTH_ROLE_REVOKE:
        return strcmp(role, SITE_GUARD_ROLE) == 0 ? DECREE_EINVALID_AUTH_MANAGEMENT : 0;
    case AUTH_ROLE_GRANT:
        if (r != NULL) {
            (void)auth_permission_find(r, c->key, c->range_end, &exists);
        }
        return admit_item(0, exists, r != NULL ? r->n_permissions : 0, AUTH_PERMISSIONS_MAX);
    default:
        return 0;
    }
}

int auth_apply(struct auth *a, const struct auth_change *c)
{
    const char *name = text(c->name), *role = text(c->role);

    decree_assert(auth_is_manageable(a));
    if ((takes_room(c->action) || leaves_profile(a, c)) && !has_room(a, c)) {
        return DECREE_ENO_SPACE;
    }
    switch (c->action) {
    case AUTH_ENABLE:
        return auth_enable(a);
    case AUTH_DISABLE:
        return auth_disable(a);
    case AUTH_SET_SECRET:
        return auth_set_secret(a, c->secret);
    case AUTH_USER_ADD:
        return auth_user_add(a, name, text(c->hash));
    case AUTH_USER_DELETE:
        return auth_user_delete(a, name);
    case AUTH_USER_SET_HASH:
        return auth_user_set_hash(a, name, text(c->hash));
    case AUTH_USER_GRANT:
        return auth_user_grant(a, name, role);
    case AUTH_USER_REVOKE:
        return auth_user_revoke(a, name, role);
    case AUTH_ROLE_ADD:
        return auth_role_add(a, role);
    case AUTH_ROLE_DELETE:
        return auth_role_delete(a, role);
    case AUTH_ROLE_GRANT:
        return auth_role_grant(a, role,
            &(struct auth_permission){
                .rights = c->rights, .key = c->key, .range_end = c->range_end});
    case AUTH_ROLE_REVOKE:
        return auth_role_revoke(a, role, c->key, c->range_end);
    case AUTH_CA_SET:
    case AUTH_TOKEN_ADD:
    case AUTH_TOKEN_DELETE:
    case AUTH_REGISTER:
        return trust_apply(a,
            &(struct auth_change){
                .action = c->action, .name = name, .hash = text(c->hash), .secret = c->secret});
    case AUTH_ACTION_END:
        break;
    }
    return DECREE_EBAD_REQUEST;
}

/* ---- questions ---- */

const struct auth_user *auth_users(const struct auth *a, size_t *ret_n)
{
    decree_assert(a->n_users < 2 || strcmp(a->users[0].name, a->users[1].name) < 0);
    *ret_n = a->n_users;
    return a->users;
}

const struct auth_role *auth_roles(const struct auth *a, size_t *ret_n)
{
    decree_assert(a->n_roles < 2 || strcmp(a->roles[0].name, a->roles[1].name) < 0);
    *ret_n = a->n_roles;
    return a->roles;
}

const struct auth_user *auth_find_user(const struct auth *a, const char *name)
{
    decree_assert(name != NULL || a->n_users == 0);
    return named(a->users, a->n_users, sizeof(*a->users), name);
}

const struct auth_role *auth_find_role(const struct auth *a, const char *name)
{
    decree_assert(name != NULL || a->n_roles == 0);
    return role_named(a, name);
}

bool auth_has_role(const struct auth *a, const char *user, const char *role)
{
    const struct auth_user *u = auth_find_user(a, user);

    decree_assert(u == NULL || u->roles != NULL || u->n_roles == 0);
    return u != NULL && has_role(u, role);
}

bool auth_is_root(const struct auth *a, const char *user)
{
    decree_assert(user != NULL || !a->is_enabled);
    return auth_has_role(a, user, AUTH_ROOT);
}

/* ---- merged rights ---- */

static const struct rights no_rights;

static const struct rights *merge(
    struct auth *a, struct rights **kept, char *const *roles, size_t n_roles, size_t *steps)
{
    struct rights *r = *kept != NULL ? *kept : rights_new(n_roles);

    decree_assert(r->n_roles == n_roles);
    *kept = r;
    if (rights_are_merged(r)) {
        return r;
    }
    while (*steps != 0 && r->n_taken != n_roles) {
        struct auth_role *role = role_named(a, roles[r->n_taken]);

        if (role != NULL) {
            role->is_in_rights_ = true;
        }
        rights_take(r, role);
        if (r->n_taken == n_roles) {
            struct auth_role derived = site_fill_in_hosts(a, roles, n_roles, &r->derived);

            rights_take_derived(r, &derived);
        }
        *steps -= MIN(*steps, (size_t)ROLE_STEPS);
    }
    if (r->n_taken == n_roles) {
        rights_merge(r, steps);
    }
    return rights_are_merged(r) ? r : NULL;
}

const struct rights *auth_user_rights(struct auth *a, const char *user, size_t *steps)
{
    struct auth_user *u = named(a->users, a->n_users, sizeof(*u), user);

    decree_assert(u == NULL || u->roles != NULL || u->n_roles == 0);
    return u != NULL ? merge(a, &u->rights_, u->roles, u->n_roles, steps) : &no_rights;
}

const struct rights *auth_role_rights(struct auth *a, const char *role, size_t *steps)
{
    struct auth_role *r = named(a->roles, a->n_roles, sizeof(*r), role);

    decree_assert(r == NULL || r->permissions != NULL || r->n_permissions == 0);
    return r != NULL ? merge(a, &r->rights_, &r->name, 1, steps) : &no_rights;
}
